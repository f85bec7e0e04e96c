/* What keeps a run from depending on where labrys, its packages and the project are. */
#pragma once
#include "cpu.h"
#include "path_resolution.h"

#define LINKS_TO_HOST "/dev/shm/host" /* see ../links.py */
#define PACKAGES LINKS_TO_HOST "/packages"
#define PROJECT LINKS_TO_HOST "/project"

/* If a real path is below the target of this link, rewrite it to begin with the link. */
bool route_through_link(char path[PATH_BYTES], const char *link);
/* Return a real file to read in place of a `.pyc` file, or an error if there is no substitute. */
long open_compiled_module(const Place *place);
/* Whether a subfolder is missing from the listing of a folder of the host. */
bool is_left_out(int folder, const char *name);
bool is_python(const char *program);
bool runs_python(void);
/* Whether a path outside a container names a file of the host rather than of the run. */
bool is_of_host(const char *path);
/* Whether a call takes no time, lets no other thread run, and stays out of the digest. */
bool is_free_call(const Registers *registers);
