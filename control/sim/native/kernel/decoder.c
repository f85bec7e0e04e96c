/* The size of an instruction of x86-64, by the opcode maps in the manuals of Intel and AMD. */
#include "traps.h"

/* What follows an opcode; a row has sixteen opcodes.
 *   .  nothing                 m  an operand (ModRM, with SIB and displacement)
 *   b  one byte                B  an operand and one byte
 *   w  two bytes               z  four bytes, or two after the prefix 66
 *   d  four bytes              Z  an operand and z
 *   q  z, or eight after REX.W t  an operand, and for `test` b; T: the same with z
 *   a  an address of 8 bytes   p  it is a prefix; r: REX
 *   2  a second opcode byte    v  VEX or EVEX; 8: a third byte and m; A: a third byte and B
 *   !  undefined, privileged, or not emitted by compilers */
// clang-format off
static const char first_map[] =
    "mmmmbz!!mmmmbz!2"
    "mmmmbz!!mmmmbz!!"
    "mmmmbzp!mmmmbzp!"
    "mmmmbzp!mmmmbzp!"
    "rrrrrrrrrrrrrrrr"
    "................"
    "!!vmppppzZbB!!!!"
    "bbbbbbbbbbbbbbbb"
    "BZ!Bmmmmmmmm!m!m"
    "..........!....."
    "aaaa....bz......"
    "bbbbbbbbqqqqqqqq"
    "BBw.vvBZ!.!!.b!!"
    "mmmm!!!!mmmmmmmm"
    "bbbb!!!!dd!b!!!!"
    "p!pp..tT..!!..mm";
static const char second_map[] =
    "!m!!!.!!!!!.!m!!"
    "mmmmmmmmmmmmmmmm"
    "!!!!!!!!mmmmmmmm"
    "!.!.!!!!8!A!!!!!"
    "mmmmmmmmmmmmmmmm"
    "mmmmmmmmmmmmmmmm"
    "mmmmmmmmmmmmmmmm"
    "BBBBmmm.!!!!mmmm"
    "dddddddddddddddd"
    "mmmmmmmmmmmmmmmm"
    "!!.mBm!!!!!mBmmm"
    "mm!m!!mmmmBmmmmm"
    "mmBmBBBm........"
    "mmmmmmmmmmmmmmmm"
    "mmmmmmmmmmmmmmmm"
    "mmmmmmmmmmmmmmm!";
// clang-format on

enum { OPERAND_SIZE_PREFIX = 0x66, REX_W = 0x08, SHORT_VEX = 0xc5, LONG_VEX = 0xc4 };

static int operand_size(const u8 *at) {
    enum { NO_DISPLACEMENT, BYTE_DISPLACEMENT, LONG_DISPLACEMENT, REGISTER };
    enum { HAS_SIB = 4, NO_BASE = 5 };
    int mode = at[0] >> 6;
    if (mode == REGISTER) {
        return 1;
    }
    bool has_sib = at[0] % 8 == HAS_SIB;
    int base = at[has_sib] % 8;
    if (mode == LONG_DISPLACEMENT || (mode == NO_DISPLACEMENT && base == NO_BASE)) {
        return 1 + has_sib + 4;
    }
    return 1 + has_sib + (mode == BYTE_DISPLACEMENT);
}

/* Move past a vector prefix and its opcode; return what follows. */
static char decode_vector_opcode(const u8 **at) {
    const u8 *prefix = *at;
    int map = prefix[0] == SHORT_VEX ? 1 : prefix[1] % 8;
    *at += prefix[0] == SHORT_VEX ? 2 : prefix[0] == LONG_VEX ? 3 : 4;
    u8 opcode = *(*at)++;
    if (map == 1) {
        return second_map[opcode] == 'B' || second_map[opcode] == '.' ? second_map[opcode] : 'm';
    }
    return map == 2 ? 'm' : map == 3 ? 'B' : '!';
}

/* Move past an opcode; return what follows. */
static char decode_opcode(const u8 **at) {
    char form = first_map[**at];
    if (form == 'v') {
        return decode_vector_opcode(at);
    }
    (*at)++;
    if (form == '2') {
        form = second_map[*(*at)++];
    }
    if (form == '8' || form == 'A') {
        (*at)++;
        return form == '8' ? 'm' : 'B';
    }
    if (form == 't' || form == 'T') {
        bool is_test = (**at >> 3) % 8 == 0;
        return !is_test ? 'm' : form == 't' ? 'B' : 'Z';
    }
    return form;
}

int decode_instruction(const u8 *start, const u8 **opcode) {
    const u8 *at = start;
    int z_size = 4;
    if (!at[0] && !at[1]) {
        return 0; /* zeros are data */
    }
    for (; first_map[*at] == 'p' && at < start + INSTRUCTION_BYTES_MAX; at++) {
        if (*at == OPERAND_SIZE_PREFIX) {
            z_size = 2;
        }
    }
    bool is_wide = first_map[*at] == 'r' && *at & REX_W;
    at += first_map[*at] == 'r';
    z_size = is_wide ? 4 : z_size;
    *opcode = at;
    char form = decode_opcode(&at);
    int size = at - start;
    switch (form) {
    case '.':
        return size;
    case 'b':
        return size + 1;
    case 'w':
        return size + 2;
    case 'd':
        return size + 4;
    case 'a':
        return size + 8;
    case 'z':
        return size + z_size;
    case 'q':
        return size + (is_wide ? 8 : z_size);
    case 'm':
        return size + operand_size(at);
    case 'B':
        return size + operand_size(at) + 1;
    case 'Z':
        return size + operand_size(at) + z_size;
    default:
        return 0;
    }
}

Storing storing_of(const u8 *start) {
    enum { TEST_EXTENSION = 0, CMP_EXTENSION = 7 };
    const u8 *opcode;
    if (!decode_instruction(start, &opcode)) {
        return MAY_STORE;
    }
    bool has_register = opcode[1] >> 6 == 3;
    int extension = (opcode[1] >> 3) % 8;
    switch (opcode[0] == 0x0f ? 0x0f00 | opcode[1] : opcode[0]) {
    case 0x38 ... 0x3d:     /* cmp */
    case 0x70 ... 0x7f:     /* jcc */
    case 0x84 ... 0x85:     /* test */
    case 0x8a ... 0x8b:     /* mov to a register */
    case 0x90:              /* nop, pause */
    case 0xa8 ... 0xa9:     /* test */
    case 0xe9:              /* jmp */
    case 0xeb:              /* jmp */
    case 0x0f1f:            /* nop */
    case 0x0f80 ... 0x0f8f: /* jcc */
    case 0x0fb6 ... 0x0fb7: /* movzx */
        return STORES_NOTHING;
    case 0x30 ... 0x33: /* xor */
    case 0x88 ... 0x89: /* mov */
        return has_register ? STORES_NOTHING : MAY_STORE;
    case 0x80 ... 0x83:
        return has_register || extension == CMP_EXTENSION ? STORES_NOTHING : MAY_STORE;
    case 0xf6 ... 0xf7:
        return extension == TEST_EXTENSION ? STORES_NOTHING : MAY_STORE;
    case 0x0fb0 ... 0x0fb1: /* cmpxchg */
        return STORES_IF_EQUAL;
    default:
        return MAY_STORE;
    }
}
