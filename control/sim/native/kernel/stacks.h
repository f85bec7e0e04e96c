/* What labrys is told when it inspects a node. */
#pragma once

/* Add a request for each thread. */
void describe_threads(void);
