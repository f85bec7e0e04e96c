/* The compiled modules that Python reads.
 *
 * If the program is the same version of Python as labrys, labrys compiles its modules; see
 * ../bytecode.py. Any other Python gets the files that are installed. These contain the real path
 * of their source, so it gets them without that path. */
#include "container.h"
#include "installation.h"
#include "turns.h"

#define FOLDER "/__pycache__/"
#define PYC_HEAD_BYTES 16
#define MARSHAL_IS_SHARED 0x80

/* From FOLDER/__pycache__/NAME.TAG.pyc make FOLDER/NAME.py; return its length, or 0. */
static long source_of(const char *compiled, char source[PATH_BYTES]) {
    const char *name = last_of(compiled, '/');
    long folder_length = name + 1 - compiled - text_length(FOLDER);
    if (!*name || folder_length < 0 || !starts_with(compiled + folder_length, FOLDER)) {
        return 0;
    }
    long name_length = 0;
    while (name[name_length] && name[name_length] != '.') {
        name_length++;
    }
    memcpy(source, compiled, folder_length);
    memcpy(source + folder_length, name, name_length);
    long length = folder_length + name_length;
    return length + format(source + length, PATH_BYTES - length, ".py");
}

/* Return the content of a real file, which the caller releases; or no `start`. */
static Bytes content_of(int real) {
    struct stat status;
    if (HOST(fstat, real, &status) || !S_ISREG(status.st_mode)) {
        return (Bytes){0};
    }
    void *bytes = allocate(status.st_size);
    if (HOST(pread64, real, bytes, status.st_size, 0) != status.st_size) {
        release(bytes);
        return (Bytes){0};
    }
    return (Bytes){bytes, status.st_size};
}

static long file_with(const struct iovec *parts, int count) {
    long real = HOST(memfd_create, "module");
    HOST(pwritev, real, parts, count, 0);
    return real;
}

/* ---- from labrys ---- */

/* Return a real file with the compiled module that belongs at this place, or an error. */
static long compiled_by_labrys(const Place *place) {
    char path[PATH_BYTES];
    long real = source_of(place->path, path)
                    ? HOST(openat, place->folder, path, O_RDONLY | O_NONBLOCK)
                    : -ENOENT;
    if (real < 0) {
        return real;
    }
    Bytes source = content_of(real);
    HOST(close, real);
    if (!source.start) {
        return -ENOENT;
    }
    Bytes code = ask_to_compile(source);
    real = code.size ? file_with(&(struct iovec){(void *)code.start, code.size}, 1) : -ENOENT;
    release((void *)source.start);
    release((void *)code.start);
    return real;
}

/* The files of a node or an image are the same in every run, so only missing ones are provided. */
static bool is_for_labrys(const Place *place) {
    const char *suffix = last_of(place->whole, '/');
    while (*suffix && *suffix != '.') {
        suffix++;
    }
    if (!same_text(suffix, setup.pyc_suffix) || !is_python(self->program)) {
        return false;
    }
    return (!container.is_one && is_of_host(place->whole)) ||
           (!is_data_path(place->whole) && HOST(faccessat, place->folder, place->path, F_OK));
}

/* ---- as installed ---- */

/* Python's `marshal` writes a text as a letter, a length of one or of four bytes, and the bytes.
 * Return the size of the first two, if they end at this place. */
static long text_head_bytes(const u8 *end, long length) {
    int short_kind = end[-2] & ~MARSHAL_IS_SHARED;
    if (end[-1] == length && (short_kind == 'z' || short_kind == 'Z')) {
        return 2;
    }
    int kind = end[-5] & ~MARSHAL_IS_SHARED;
    bool is_text = kind == 'a' || kind == 'A' || kind == 'u' || kind == 't';
    return is_text && *(const u32 *)(end - 4) == length ? 5 : 0;
}

/* Python replaces this path when it imports the module. But its length would move all later
 * objects, and with them the order of sets. */
static long without_source_path(long real) {
    char path[PATH_BYTES], source[PATH_BYTES];
    path_of(real, path);
    long length = source_of(path, source);
    Bytes content = length ? content_of(real) : (Bytes){0};
    u8 *bytes = (u8 *)content.start;
    for (long at = PYC_HEAD_BYTES; at + length <= content.size; at++) {
        long head = bytes[at] == '/' && same_bytes(bytes + at, source, length)
                        ? text_head_bytes(bytes + at, length)
                        : 0;
        if (head) {
            u8 instead[] = {'z' | (bytes[at - head] & MARSHAL_IS_SHARED), 4, '?', '.', 'p', 'y'};
            struct iovec parts[] = {{bytes, at - head},
                                    {instead, sizeof instead},
                                    {bytes + at + length, content.size - at - length}};
            HOST(close, real);
            real = file_with(parts, COUNT(parts));
            break;
        }
    }
    if (bytes) {
        release(bytes);
    }
    return real;
}

long open_compiled_module(const Place *place) {
    if (!same_text(last_of(place->whole, '.'), ".pyc")) {
        return -ENOENT;
    }
    long real = is_for_labrys(place) ? compiled_by_labrys(place) : -ENOENT;
    if (real < 0 && !container.is_one && is_below(place->whole, LINKS_TO_HOST)) {
        real = HOST(openat, place->folder, place->path, O_RDONLY | O_NONBLOCK);
        real = real < 0 ? real : without_source_path(real);
    }
    return real;
}
