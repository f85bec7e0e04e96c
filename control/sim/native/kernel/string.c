/* Bytes and text, in place of libc. */
#include "base.h"

void *memcpy(void *to, const void *from, size_t size) {
    void *at = to;
    __asm__ volatile("rep movsb" : "+D"(at), "+S"(from), "+c"(size) : : "memory");
    return to;
}

void *memset(void *to, int byte, size_t size) {
    void *at = to;
    __asm__ volatile("rep stosb" : "+D"(at), "+c"(size) : "a"(byte) : "memory");
    return to;
}

/* Reads nothing behind the first difference. */
bool same_bytes(const void *one, const void *other, long size) {
    for (long i = 0; i < size; i++) {
        if (((const u8 *)one)[i] != ((const u8 *)other)[i]) {
            return false;
        }
    }
    return true;
}

long text_length(const char *text) {
    long length = 0;
    while (text[length]) {
        length++;
    }
    return length;
}

bool same_text(const char *one, const char *other) {
    return same_bytes(one, other, text_length(other) + 1);
}

bool starts_with(const char *text, const char *start) {
    return same_bytes(text, start, text_length(start));
}

const char *last_of(const char *text, char letter) {
    const char *found = "";
    for (; *text; text++) {
        found = *text == letter ? text : found;
    }
    return found;
}

u64 parse_number(const char **text, int base) {
    for (u64 number = 0;; (*text)++) {
        char letter = **text;
        if (letter >= '0' && letter <= '9') {
            number = number * base + (letter - '0');
        } else if (base == 16 && letter >= 'a' && letter <= 'f') {
            number = number * base + (letter - 'a' + 10);
        } else {
            return number;
        }
    }
}

/* Write a number so that it ends at `end`; return where it begins. */
static char *spell_number(char *end, u64 number, int base) {
    bool is_negative = base == 10 && (long)number < 0;
    u64 left = is_negative ? -number : number;
    *--end = 0;
    do {
        *--end = "0123456789abcdef"[left % base];
        left /= base;
    } while (left);
    if (is_negative) {
        *--end = '-';
    }
    return end;
}

long format_list(char *to, long room, const char *form, va_list values) {
    long length = 0;
    for (; *form; form++) {
        char spelled[24] = {*form};
        const char *piece = spelled;
        if (*form == '%') {
            form++;
            u64 value = va_arg(values, u64);
            piece = *form == 's'
                        ? (const char *)value
                        : spell_number(spelled + sizeof spelled, value, *form == 'x' ? 16 : 10);
        }
        while (*piece && length < room - 1) {
            to[length++] = *piece++;
        }
    }
    to[length] = 0;
    return length;
}

long format(char *to, long room, const char *form, ...) {
    va_list values;
    va_start(values, form);
    long length = format_list(to, room, form, values);
    va_end(values);
    return length;
}
