/* The kernel's memory: blocks whose sizes are powers of two, with a free list for each size. */
#include "turns.h"

/* Before each block stands its order. So much room keeps blocks aligned for `xsave`. */
#define HEADER_BYTES 64
#define ORDER_COUNT 64

static void *free_blocks[ORDER_COUNT];
static u64 arena_used;

void *allocate(long size) {
    int order = ORDER_COUNT - __builtin_clzl(size + HEADER_BYTES);
    void **block = free_blocks[order];
    if (block) {
        free_blocks[order] = *block;
        return block;
    }
    if ((1UL << order) > KERNEL_END - ARENA - arena_used) {
        give_up("needs more than 2 GiB for buffers of sockets and files");
    }
    u64 *fresh = (u64 *)(ARENA + arena_used + HEADER_BYTES);
    arena_used += 1UL << order;
    fresh[-1] = order;
    return fresh;
}

u64 arena_end(void) {
    return ARENA + arena_used;
}

void release(void *block) {
    u64 order = ((u64 *)block)[-1];
    *(void **)block = free_blocks[order];
    free_blocks[order] = block;
}

void *copy_of(const void *bytes, long size) {
    return memcpy(allocate(size), bytes, size);
}
