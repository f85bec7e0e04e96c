/* All chance of a life comes from its seed, by SplitMix64. */
#include "base.h"

#define GOLDEN_RATIO 0x9e3779b97f4a7c15

static u64 streams[PURPOSE_COUNT];

u64 mix(u64 hash, u64 word) {
    u64 bits = (hash ^ word) + GOLDEN_RATIO;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return bits ^ bits >> 31;
}

void seed_chance(u64 seed) {
    for (int purpose = 0; purpose < PURPOSE_COUNT; purpose++) {
        streams[purpose] = mix(mix(0, seed), purpose);
    }
}

u64 draw(Purpose purpose) {
    streams[purpose] += GOLDEN_RATIO;
    return mix(streams[purpose], 0);
}

void fill_random(void *to, long size) {
    for (long i = 0; i < size; i++) {
        ((u8 *)to)[i] = draw(FOR_PROGRAM);
    }
}
