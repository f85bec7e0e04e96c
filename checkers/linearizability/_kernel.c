/* Looks for an order of the operations of one object that fits real time and the model.

   This is `Search` of search.py, with a beam and without explanations: the idea stands there, and the
   names are the same. Nothing here is trusted. `kernel.py` checks every order that comes out, and where
   none does, the Python search decides: a mistake in this file costs time, never a verdict.

   What comes from Python is checked where it is read; from then on all indices are within bounds by
   construction. All memory belongs to a `Search`, and `discard` frees it. */
#define Py_LIMITED_API 0x030b0000
#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

__extension__ typedef unsigned __int128 Bits; /* see search.py: every bit is a cost */

enum {
    BITS = 128,        /* an open operation takes two of them at most */
    CONFIGS = 1024,    /* so many configurations fit into a set; what does not is left out */
    LOOKS_PER_BEAM = 3,
    COMPARISONS_PER_MOVE = 16,
    BEAM = 4, /* these are explained in decide.py */
    LEVELS = 3,
    MOVES_PER_POLL = 1 << 18,
    EVENTS_PER_CHECKPOINT = 64,
    WIDE_EVENTS = 256,
    CHECKPOINTS = 16,
    DEAD_ENDS = 10, /* see search.py */
    UNSEEN = 0,        /* the state that stands for all that no operation can tell apart */
    NONE = -1,
};
static const int64_t FOREVER = INT64_C(1) << 60;

typedef struct {
    int state, path;
    Bits bits;
} Config;

typedef struct {
    int count;
    Config at[CONFIGS];
} Configs;

typedef struct {
    int step, class;
    Bits owed, used; /* `used` is 0 for a pure operation */
} Open;

typedef struct {
    int step, class;
    Bits used;
} Crashed; /* a crashed step that has a bit, since some configuration has used it */

typedef struct {
    int before, step;
    int last; /* the step that returned when this one was placed */
} Path;

typedef struct {
    uint32_t tables; /* what follows is true for this version of the tables */
    bool crashed;    /* a crashed update could move on from here */
    Bits loops;      /* the owed bits of the open operations that leave this state as it is */
    Bits movers;     /* the used bits of the open updates that could move on from here */
} View;              /* of a state */

/* How far a search has come: a copy is all that it takes to go on from here again. */
typedef struct {
    int events, next; /* events that are over, and the step that is called next */
    int opens, crasheds, crashed_classes, paths;
    bool is_truncated; /* a configuration was dropped for no good reason */
    Bits free, owed_blind, owed_since;
    Open open[BITS]; /* the first to return first */
    Crashed crashed[BITS];
} Now;

typedef struct {
    Now now;
    int *by_class;
    Configs frontier;
} Checkpoint;

typedef struct {
    /* The operations, in order of call; a crashed one returns at FOREVER. */
    int steps;
    int *class_of;
    int64_t *call, *ret;
    int *later; /* the next crashed step of the same class */
    /* What the classes do: a state they need, or NONE, and one they leave, or NONE. */
    int classes, states, initial;
    int *needs, *leaves;
    int *after; /* of other models: by class and state, the state after it; NULL for a register */
    /* The search. */
    Now now;
    int *by_class;        /* the next two; they belong to `now`, too */
    int *fresh;           /* by class: the first crashed step that has no bit */
    int *crashed_classes; /* those with crashed steps that can still be used */
    Configs *frontier, *settled, *queue;
    int beam;
    bool uses_crashed; /* even where there is a way without */
    int64_t moves, moves_max, next_poll;
    PyObject *poll; /* called now and then; it may raise an exception */
    Path *paths;
    int paths_room;
    bool no_memory;
    Checkpoint *checkpoints[CHECKPOINTS];
    int checkpoints_count;
    /* What was found out before. */
    View *views;
    uint32_t tables; /* their version */
    uint32_t *tried, look; /* by class, twice: in which look a step of it was tried */
} Search;

/* The model. */

static bool is_pure(const Search *s, int class) { return s->leaves[class] == NONE; }

static bool is_blind(const Search *s, int class) { return s->needs[class] == NONE; }

/* Return the state after an action of a class, or NONE if it cannot happen in this one. */
static int after(const Search *s, int class, int state) {
    if (s->after) return state == NONE ? NONE : s->after[class * s->states + state];
    if (s->needs[class] != NONE && s->needs[class] != state) return NONE;
    return s->leaves[class] == NONE ? state : s->leaves[class];
}

static const View *view(Search *s, int state) {
    View *view = &s->views[state];
    if (view->tables == s->tables) return view;
    *view = (View){.tables = s->tables};
    for (int i = 0; i < s->now.opens; i++) {
        const Open *one = &s->now.open[i];
        int to = after(s, one->class, state);
        if (to == state) view->loops |= one->owed;
        if (to != NONE && !is_blind(s, one->class)) view->movers |= one->used;
    }
    for (int i = 0; i < s->now.crashed_classes; i++) {
        int class = s->crashed_classes[i], to = after(s, class, state);
        if (to != NONE && to != state && !is_blind(s, class)) view->crashed = true;
    }
    return view;
}

/* Sets of configurations. */

static bool is_as_good(const Config *one, int state, Bits bits) {
    return one->state == state && (one->bits & bits) == one->bits;
}

/* Return the place for a configuration, or NULL if one at least as good is there, or no room. */
static Config *room_for(Search *s, Configs *set, int state, Bits bits) {
    for (int i = 0; i < set->count; i++)
        if (is_as_good(&set->at[i], state, bits)) return NULL;
    if (set == s->settled) { /* an antichain: drop those that this one is as good as */
        int kept = 0;
        for (int i = 0; i < set->count; i++)
            if (set->at[i].state != state || (set->at[i].bits & bits) != bits)
                set->at[kept++] = set->at[i];
        set->count = kept;
    }
    if (set->count == CONFIGS) {
        s->now.is_truncated = true;
        return NULL;
    }
    return &set->at[set->count++];
}

static void copy(Configs *to, const Configs *from) {
    to->count = from->count;
    memcpy(to->at, from->at, (size_t)from->count * sizeof *from->at);
}

static void add(Search *s, Configs *set, int state, Bits bits, int path) {
    Config *place = room_for(s, set, state, bits);
    if (place) *place = (Config){state, path, bits};
}

/* Add what becomes of a configuration when `step` is placed in it. */
static void add_placed(Search *s, Configs *set, int state, Bits bits, int before, int step) {
    Config *place = room_for(s, set, state, bits);
    if (!place) return;
    if (s->now.paths == s->paths_room) {
        int room = 2 * s->paths_room;
        Path *paths = room > 0 ? realloc(s->paths, (size_t)room * sizeof *paths) : NULL;
        if (!paths) {
            s->no_memory = true;
            set->count--;
            return;
        }
        s->paths = paths;
        s->paths_room = room;
    }
    s->paths[s->now.paths] = (Path){before, step, s->now.open[0].step};
    *place = (Config){state, s->now.paths++, bits};
}

/* Keep the best configurations: fewest costs first, every state represented. */
static void narrow(Search *s, Configs *set) {
    if (set->count <= s->beam) return;
    s->now.is_truncated = true;
    int rank[CONFIGS], cost[CONFIGS]; /* the rank is among those of the same state */
    for (int i = 0; i < set->count; i++) {
        Bits bits = set->at[i].bits;
        cost[i] = __builtin_popcountll((uint64_t)bits) + __builtin_popcountll((uint64_t)(bits >> 64));
        rank[i] = 0;
        for (int j = 0; j < i; j++) {
            if (set->at[j].state != set->at[i].state) continue;
            if (cost[j] <= cost[i]) rank[i]++;
            else rank[j]++;
        }
    }
    for (int place = 0; place < s->beam; place++) {
        int best = place;
        for (int i = place + 1; i < set->count; i++)
            if (rank[i] < rank[best] || (rank[i] == rank[best] && cost[i] < cost[best])) best = i;
        Config config = set->at[best];
        set->at[best] = set->at[place];
        set->at[place] = config;
        rank[best] = rank[place];
        cost[best] = cost[place];
    }
    set->count = s->beam;
}

/* The search itself. */

static Bits take_bit(Search *s) { /* 0 if none is left */
    Bits bit = s->now.free & -s->now.free;
    s->now.free ^= bit;
    return bit;
}

/* Whether a crashed step has been called of which no configuration has used the effect. */
static bool is_fresh(const Search *s, int class) {
    return s->fresh[class] != NONE && s->fresh[class] < s->now.next;
}

/* The next step is called. False if there are too many open ones. */
static bool called(Search *s) {
    int step = s->now.next++, class = s->class_of[step];
    if (s->ret[step] == FOREVER) {
        if (is_pure(s, class) || s->leaves[class] == UNSEEN) return true; /* it need not have happened */
        for (int i = 0; i < s->now.crashed_classes; i++)
            if (s->crashed_classes[i] == class) return true;
        s->crashed_classes[s->now.crashed_classes++] = class;
        s->tables++;
        return true;
    }
    s->tables++;
    Open one = {.step = step, .class = class, .owed = take_bit(s)};
    if (!is_pure(s, class)) one.used = take_bit(s);
    if (!one.owed || (!one.used && !is_pure(s, class))) return false;
    s->now.owed_since |= one.owed;
    if (is_blind(s, class)) s->now.owed_blind |= one.owed;
    int place = s->now.opens++; /* each has a bit of its own, so there is room */
    for (; place > 0 && s->ret[s->now.open[place - 1].step] > s->ret[step]; place--)
        s->now.open[place] = s->now.open[place - 1];
    s->now.open[place] = one;
    return true;
}

/* Whether placing an update of a class is of use to a configuration. */
static bool is_move(Search *s, int class, int state, Bits bits) {
    int to = after(s, class, state);
    if (!is_blind(s, class)) return to != NONE && to != state;
    if (to == state) return (bits & s->now.owed_blind) != 0;
    const View *there = view(s, to);
    return (bits & there->loops & ~s->now.owed_blind) || there->crashed || (there->movers & ~bits);
}

/* Place an update in a configuration: the result is settled if the first open step is, too. */
static void place(Search *s, const Config *from, int step, int class, Bits owed, Bits used) {
    const Open *first = &s->now.open[0];
    int to = after(s, class, from->state);
    Bits settles = owed | view(s, to)->loops | (is_blind(s, class) ? s->now.owed_blind : 0);
    Bits bits = (from->bits | used) & ~settles;
    if (step == first->step || (!first->used && !(bits & first->owed)))
        add_placed(s, s->settled, to, bits & ~(first->owed | first->used), from->path, step);
    else
        add_placed(s, s->queue, to, bits, from->path, step);
}

/* Return the next crashed step of a class that a configuration has not used; NULL if there is none. */
static const Crashed *unused(Search *s, int class, Bits bits) {
    Now *now = &s->now;
    for (int i = 0; i < now->crasheds; i++)
        if (now->crashed[i].class == class && !(bits & now->crashed[i].used)) return &now->crashed[i];
    if (!is_fresh(s, class)) return NULL;
    Bits used = take_bit(s);
    if (!used) {
        now->is_truncated = true;
        return NULL;
    }
    int step = s->fresh[class];
    s->fresh[class] = s->later[step];
    now->crashed[now->crasheds] = (Crashed){step, class, used};
    return &now->crashed[now->crasheds++];
}

/* Try the orders of moves that end in placing the step that returns now. */
static void expand(Search *s, bool with_crashed) {
    Configs *queue = s->queue; /* grows while walked: breadth first */
    for (int looked = 0; looked < queue->count; looked++) {
        if (looked == LOOKS_PER_BEAM * s->beam) {
            s->now.is_truncated = true;
            return;
        }
        const Config from = queue->at[looked];
        /* A move costs as much as the set is long that it is compared with. */
        s->moves += 1 + queue->count / COMPARISONS_PER_MOVE;
        s->look++;
        for (int i = 0; i < s->now.opens; i++) {
            const Open *one = &s->now.open[i];
            if (!one->used || (from.bits & one->used)) continue;
            uint32_t *tried = &s->tried[2 * one->class + !!(from.bits & one->owed)];
            if (*tried == s->look) continue; /* one that returns earlier is as good */
            *tried = s->look;
            if (i == 0 ? after(s, one->class, from.state) != NONE
                       : is_move(s, one->class, from.state, from.bits))
                place(s, &from, one->step, one->class, one->owed, one->used);
        }
        for (int i = 0; with_crashed && i < s->now.crashed_classes; i++) {
            int class = s->crashed_classes[i];
            if (s->tried[2 * class] == s->look || s->tried[2 * class + 1] == s->look) continue;
            if (!is_move(s, class, from.state, from.bits)) continue;
            const Crashed *one = unused(s, class, from.bits);
            if (one) place(s, &from, one->step, class, 0, one->used);
        }
    }
}

/* Take back the bits of crashed steps that every configuration has used. */
static void recycle(Search *s, Configs *set) {
    Now *now = &s->now;
    Bits common = ~(Bits)0, spent = 0;
    for (int i = 0; i < set->count; i++) common &= set->at[i].bits;
    int kept = 0;
    for (int i = 0; i < now->crasheds; i++) {
        if (now->crashed[i].used & common) spent |= now->crashed[i].used;
        else now->crashed[kept++] = now->crashed[i];
    }
    if (!spent) return;
    now->crasheds = kept;
    now->free |= spent;
    for (int i = 0; i < set->count; i++) set->at[i].bits &= ~spent;
    kept = 0;
    for (int i = 0; i < now->crashed_classes; i++) {
        int class = s->crashed_classes[i];
        bool is_left = is_fresh(s, class);
        for (int j = 0; j < now->crasheds; j++) is_left |= now->crashed[j].class == class;
        if (is_left) s->crashed_classes[kept++] = class;
    }
    now->crashed_classes = kept;
}

/* The first open step returns: place it in every configuration. False if it fits into none. */
static bool returned(Search *s) {
    const Open last = s->now.open[0];
    const Bits forget = ~(last.owed | last.used);
    s->settled->count = s->queue->count = 0;
    for (int i = 0; i < s->frontier->count; i++) {
        Config one = s->frontier->at[i];
        if (s->now.owed_since) one.bits |= s->now.owed_since & ~view(s, one.state)->loops;
        if (!(one.bits & last.owed)) add(s, s->settled, one.state, one.bits & forget, one.path);
        /* Where it is settled but unused its option ends now: using it is tried as well. */
        if ((one.bits & last.owed) || (last.used & ~one.bits))
            add(s, s->queue, one.state, one.bits, one.path);
    }
    s->now.owed_since = 0;
    if (s->queue->count) {
        int begun = s->queue->count;
        /* Crashed operations are what makes the search wide: a narrow beam first tries without. */
        expand(s, s->uses_crashed);
        if (s->now.crashed_classes && !s->uses_crashed) {
            s->now.is_truncated = true;
            if (!s->settled->count) {
                s->queue->count = begun;
                expand(s, true);
            }
        }
    }
    if (!s->settled->count) return false;
    s->now.free |= last.owed | last.used;
    s->now.owed_blind &= ~last.owed;
    memmove(s->now.open, s->now.open + 1, (size_t)--s->now.opens * sizeof *s->now.open);
    if (s->now.crasheds) recycle(s, s->settled);
    s->tables++;
    narrow(s, s->settled);
    Configs *settled = s->settled;
    s->settled = s->frontier;
    s->frontier = settled;
    return true;
}

/* Take call and return of the next step at once, if it overlaps no other and there is one
   configuration, in which it fits. So it is for most steps where there are more keys than clients. */
static bool passed_alone(Search *s) {
    Now *now = &s->now;
    if (now->opens || now->crashed_classes || s->frontier->count != 1) return false;
    const int step = now->next, class = s->class_of[step];
    if (s->ret[step] >= (step + 1 < s->steps ? s->call[step + 1] : FOREVER)) return false;
    Config *only = &s->frontier->at[0];
    const int to = after(s, class, only->state);
    if (to == NONE || now->paths == s->paths_room) return false;
    if (to != only->state) {
        s->paths[now->paths] = (Path){only->path, step, step};
        *only = (Config){to, now->paths++, only->bits};
    }
    now->next++;
    now->events++;
    return true;
}

typedef enum { DONE, STUCK, CAME_FAR, GAVE_UP } Outcome;

/* Whether the search may go on: not if its moves are spent, or an exception was raised. */
static bool may_go_on(Search *s) {
    if (s->moves > s->moves_max || s->no_memory) return false;
    if (s->moves < s->next_poll) return true;
    s->next_poll = s->moves + MOVES_PER_POLL;
    PyObject *nothing = PyObject_CallNoArgs(s->poll);
    Py_XDECREF(nothing);
    return nothing != NULL;
}

/* Go on until all steps have returned, one of them fits nowhere, or so many events are over. */
static Outcome run(Search *s, int until) {
    Now *now = &s->now;
    for (; now->next < s->steps || now->opens; now->events++) {
        if (now->events >= until) return CAME_FAR;
        if (!may_go_on(s)) return GAVE_UP;
        if (passed_alone(s)) continue;
        if (now->next < s->steps && (!now->opens || s->call[now->next] < s->ret[now->open[0].step])) {
            if (!called(s)) return GAVE_UP;
        } else if (!returned(s))
            return STUCK;
    }
    return DONE;
}

/* Copy only what is in use: most of a `Now` is room. */
static void copy_now(Now *to, const Now *from) {
    memcpy(to, from, offsetof(Now, open));
    memcpy(to->open, from->open, (size_t)from->opens * sizeof *from->open);
    memcpy(to->crashed, from->crashed, (size_t)from->crasheds * sizeof *from->crashed);
}

/* Remember how far the search has come. The oldest but one is forgotten where there is no room: the
   first is the beginning. */
static void save(Search *s) {
    if (s->checkpoints_count == CHECKPOINTS) {
        Checkpoint *oldest = s->checkpoints[1];
        memmove(s->checkpoints + 1, s->checkpoints + 2, (CHECKPOINTS - 2) * sizeof oldest);
        s->checkpoints[--s->checkpoints_count] = oldest;
    }
    Checkpoint **place = &s->checkpoints[s->checkpoints_count];
    size_t size = 2 * (size_t)s->classes * sizeof(int);
    if (!*place) {
        *place = malloc(sizeof **place);
        if (*place && !((*place)->by_class = malloc(size + 1))) {
            free(*place);
            *place = NULL;
        }
    }
    if (!*place) {
        s->no_memory = true;
        return;
    }
    copy_now(&(*place)->now, &s->now);
    memcpy((*place)->by_class, s->by_class, size);
    copy(&(*place)->frontier, s->frontier);
    s->checkpoints_count++;
}

/* Go back to the last checkpoint at or before an event, or to the first. */
static void go_back(Search *s, int event) {
    while (s->checkpoints_count > 1 && s->checkpoints[s->checkpoints_count - 1]->now.events > event)
        s->checkpoints_count--;
    const Checkpoint *from = s->checkpoints[s->checkpoints_count - 1];
    copy_now(&s->now, &from->now);
    memcpy(s->by_class, from->by_class, 2 * (size_t)s->classes * sizeof(int));
    copy(s->frontier, &from->frontier);
    s->tables++;
}

/* Walk a beam through the history; where it dies, try again from a little earlier and wider. */
static Outcome drive(Search *s) {
    int level = 0, wide_until = 0, back = EVENTS_PER_CHECKPOINT;
    s->beam = BEAM;
    save(s);
    while (!s->no_memory) {
        Outcome outcome = run(s, s->now.events + EVENTS_PER_CHECKPOINT);
        if (outcome == CAME_FAR) {
            if (level && s->now.events > wide_until) {
                level = 0;
                back = EVENTS_PER_CHECKPOINT;
                s->beam = BEAM;
                s->uses_crashed = false;
            }
            save(s);
            continue;
        }
        if (outcome != STUCK || !s->now.is_truncated || level == LEVELS) return outcome;
        level++;
        wide_until = s->now.events + WIDE_EVENTS;
        go_back(s, s->now.events - back);
        back *= 3;
        s->beam *= 4;
        s->uses_crashed = true;
    }
    return GAVE_UP;
}

/* The order. */

/* Write the order that a search has found into `order`; return its length, or NONE without memory.

   A path holds only the updates whose effect was used, each placed just before some return. What else
   returned goes where the search has settled it: into a state that it leaves as it is, or, if blind,
   directly before a blind update, which hides it. Each update so ends a *slot* of time with one state,
   and the order is a counting sort by (slot, whether hidden, call). */
static int write_order(const Search *s, int *order) {
    int updates = 0, written = NONE;
    int path = s->frontier->at[0].path;
    for (int p = path; p != NONE; p = s->paths[p].before) updates++;
    const size_t places = 3 * (size_t)updates + 2; /* of each slot: as it is, hidden, the update */
    int *state = malloc(((size_t)updates + 1) * sizeof *state);
    int *update = malloc(((size_t)updates + 1) * sizeof *update);
    int64_t *end = malloc(((size_t)updates + 1) * sizeof *end);
    int *place_of = malloc(((size_t)s->steps + 1) * sizeof *place_of);
    int *first = calloc(places + 1, sizeof *first);
    if (!state || !update || !end || !place_of || !first) goto done;

    for (int i = 0; i < s->steps; i++) place_of[i] = NONE;
    for (int p = path, i = updates - 1; p != NONE; p = s->paths[p].before, i--) {
        update[i] = s->paths[p].step;
        end[i] = s->ret[s->paths[p].last];
        place_of[update[i]] = 3 * i + 2;
    }
    state[0] = s->initial;
    for (int i = 0; i < updates; i++) state[i + 1] = after(s, s->class_of[update[i]], state[i]);

    int slot = 0; /* the first that had not ended when the step was called */
    for (int step = 0; step < s->steps; step++) {
        while (slot < updates && end[slot] <= s->call[step]) slot++;
        if (s->ret[step] == FOREVER || place_of[step] != NONE) continue;
        int class = s->class_of[step];
        for (int i = slot; i <= updates && (i == 0 || end[i - 1] <= s->ret[step]); i++) {
            if (after(s, class, state[i]) == state[i]) {
                place_of[step] = 3 * i;
                break;
            }
            if (i < updates && end[i] <= s->ret[step] && is_blind(s, class) &&
                is_blind(s, s->class_of[update[i]])) {
                place_of[step] = 3 * i + 1;
                break;
            }
        }
    }
    for (int step = 0; step < s->steps; step++)
        if (place_of[step] != NONE) first[place_of[step] + 1]++;
    for (size_t i = 0; i < places; i++) first[i + 1] += first[i];
    written = first[places];
    for (int step = 0; step < s->steps; step++)
        if (place_of[step] != NONE) order[first[place_of[step]]++] = step;
done:
    free(state);
    free(update);
    free(end);
    free(place_of);
    free(first);
    return written;
}

/* From and to Python. */

static void discard(Search *s) {
    void *all[] = {s->after, s->class_of, s->call,    s->ret,   s->later, s->needs, s->leaves, s->by_class,
                   s->frontier, s->settled, s->queue, s->paths, s->views, s->tried};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) free(all[i]);
    for (int i = 0; i < CHECKPOINTS && s->checkpoints[i]; i++) {
        free(s->checkpoints[i]->by_class);
        free(s->checkpoints[i]);
    }
}

/* Read a sequence of `count` integers between `least` and `most`. False with an exception set. */
static bool read_column(PyObject *column, Py_ssize_t count, int64_t least, int64_t most, int64_t *into) {
    const Py_ssize_t length = PySequence_Size(column);
    if (length < 0) return false;
    if (length != count) {
        PyErr_SetString(PyExc_ValueError, "the columns differ in length");
        return false;
    }
    for (Py_ssize_t i = 0; i < count; i++) {
        PyObject *number = PySequence_GetItem(column, i);
        if (!number) return false;
        into[i] = PyLong_AsLongLong(number);
        Py_DECREF(number);
        if (into[i] == -1 && PyErr_Occurred()) return false;
        if (into[i] < least || into[i] > most) {
            PyErr_Format(PyExc_ValueError, "%lld is out of range", (long long)into[i]);
            return false;
        }
    }
    return true;
}

static int ascending(const void *a, const void *b) {
    const int64_t one = *(const int64_t *)a, other = *(const int64_t *)b;
    return (one > other) - (one < other);
}

/* Return the place of a number among sorted ones, or NONE. */
static int place_in(const int64_t *sorted, int count, int64_t number) {
    int low = 0;
    for (int high = count; low < high;) {
        int middle = low + (high - low) / 2;
        if (sorted[middle] < number) low = middle + 1;
        else high = middle;
    }
    return low < count && sorted[low] == number ? low : NONE;
}

/* Make states of the values: those that somebody sees get a number, all others are UNSEEN. */
static bool number_states(Search *s, int64_t *needs, int64_t *leaves, int64_t initial) {
    int64_t *values = malloc((2 * (size_t)s->classes + 1) * sizeof *values);
    int *state_of = calloc(2 * (size_t)s->classes + 1, sizeof *state_of);
    bool *crashed = calloc((size_t)s->classes + 1, sizeof *crashed);
    bool is_done = values && state_of && crashed;
    if (!is_done) goto done;

    int mentioned = 0, count = 0;
    values[mentioned++] = initial;
    for (int class = 0; class < s->classes; class++) {
        if (needs[class] != NONE) values[mentioned++] = needs[class];
        if (leaves[class] != NONE) values[mentioned++] = leaves[class];
    }
    qsort(values, (size_t)mentioned, sizeof *values, ascending);
    for (int i = 0; i < mentioned; i++)
        if (i == 0 || values[i] != values[count - 1]) values[count++] = values[i];
    for (int class = 0; class < s->classes; class++) {
        s->needs[class] = place_in(values, count, needs[class]);
        s->leaves[class] = place_in(values, count, leaves[class]);
    }
    s->initial = place_in(values, count, initial);

    s->states = 1; /* UNSEEN */
    for (int step = 0; step < s->steps; step++) {
        int class = s->class_of[step], seen = s->needs[class];
        if (s->ret[step] == FOREVER) crashed[class] = true;
        else if (seen != NONE && !state_of[seen]) state_of[seen] = s->states++;
    }
    /* A crashed cas matters only if somebody sees what it leaves: walk back from what was seen. */
    for (bool is_fresh = true; is_fresh;) {
        is_fresh = false;
        for (int class = 0; class < s->classes; class++) {
            int seen = s->needs[class], left = s->leaves[class];
            if (!crashed[class] || seen == NONE || left == NONE) continue;
            if (!state_of[left] || state_of[seen]) continue;
            state_of[seen] = s->states++;
            is_fresh = true;
        }
    }
    for (int class = 0; class < s->classes; class++) {
        if (s->needs[class] != NONE) s->needs[class] = state_of[s->needs[class]];
        if (s->leaves[class] != NONE) s->leaves[class] = state_of[s->leaves[class]];
    }
    s->initial = state_of[s->initial];
done:
    free(values);
    free(state_of);
    free(crashed);
    return is_done;
}

/* Read what the classes do in every state. Then `needs` and `leaves` only say which are blind or pure. */
static bool read_after(Search *s, PyObject *list, const int64_t *needs, const int64_t *leaves,
                       int64_t initial) {
    const Py_ssize_t entries = PyList_Check(list) ? PyList_Size(list) : 0;
    s->states = s->classes ? (int)(entries / s->classes) : 0;
    if (entries > INT32_MAX / 16 || initial < 0 || initial >= s->states) {
        PyErr_SetString(PyExc_ValueError, "no such table of states");
        return false;
    }
    const size_t size = (size_t)entries + 1;
    int64_t *numbers = malloc(size * sizeof *numbers);
    s->after = malloc(size * sizeof *s->after);
    bool is_done = numbers && s->after;
    if (!is_done) PyErr_NoMemory();
    is_done = is_done && read_column(list, (Py_ssize_t)s->states * s->classes, NONE, s->states - 1, numbers);
    for (Py_ssize_t i = 0; is_done && i < entries; i++) s->after[i] = (int)numbers[i];
    free(numbers);
    for (int class = 0; class < s->classes; class++) {
        s->needs[class] = needs[class] == NONE ? NONE : 1;
        s->leaves[class] = leaves[class] == NONE ? NONE : 1;
    }
    s->initial = (int)initial;
    return is_done;
}

/* Fill a search with the columns of Python; false with an exception set. */
static bool begin(Search *s, PyObject *const columns[6], int64_t initial, PyObject *after) {
    const Py_ssize_t steps = PySequence_Size(columns[1]), classes = PyList_Size(columns[3]);
    if (steps < 0) return false;
    if (steps > INT32_MAX / 4 || classes > steps) {
        PyErr_SetString(PyExc_ValueError, "too many steps or classes");
        return false;
    }
    s->steps = (int)steps;
    s->classes = (int)classes;
    const size_t n = (size_t)steps + 1, m = (size_t)classes + 1; /* never 0 */
    int64_t *numbers = malloc(3 * m * sizeof *numbers), *class_of = malloc(n * sizeof *class_of);
    bool is_done = false;
    s->class_of = malloc(n * sizeof *s->class_of);
    s->call = malloc(n * sizeof *s->call);
    s->ret = malloc(n * sizeof *s->ret);
    s->later = malloc(n * sizeof *s->later);
    s->needs = malloc(m * sizeof *s->needs);
    s->leaves = malloc(m * sizeof *s->leaves);
    s->by_class = malloc(2 * m * sizeof *s->by_class);
    s->tried = calloc(2 * m, sizeof *s->tried);
    s->frontier = malloc(sizeof *s->frontier);
    s->settled = malloc(sizeof *s->settled);
    s->queue = malloc(sizeof *s->queue);
    s->paths_room = (int)n;
    s->paths = malloc((size_t)s->paths_room * sizeof *s->paths);
    if (!numbers || !class_of || !s->class_of || !s->call || !s->ret || !s->later || !s->needs ||
        !s->leaves || !s->by_class || !s->tried || !s->frontier || !s->settled || !s->queue || !s->paths) {
        PyErr_NoMemory();
        goto done;
    }
    if (!read_column(columns[0], steps, 0, INT32_MAX, class_of) ||
        !read_column(columns[1], steps, 0, FOREVER, s->call) ||
        !read_column(columns[2], steps, 0, FOREVER, s->ret) ||
        !read_column(columns[3], classes, 0, INT32_MAX, numbers) ||
        !read_column(columns[4], classes, NONE, INT32_MAX, numbers + m) ||
        !read_column(columns[5], classes, NONE, INT32_MAX, numbers + 2 * m))
        goto done;
    for (int step = 0; step < s->steps; step++) {
        s->class_of[step] = place_in(numbers, s->classes, class_of[step]);
        if (s->class_of[step] == NONE || (step && s->call[step - 1] >= s->call[step])) {
            PyErr_Format(PyExc_ValueError, "step %d: no such class, or not in order of call", step);
            goto done;
        }
    }
    if (after != Py_None && !read_after(s, after, numbers + m, numbers + 2 * m, initial)) goto done;
    if ((after == Py_None && !number_states(s, numbers + m, numbers + 2 * m, initial)) ||
        !(s->views = calloc((size_t)s->states, sizeof *s->views))) {
        PyErr_NoMemory();
        goto done;
    }
    s->fresh = s->by_class;
    s->crashed_classes = s->by_class + s->classes;
    for (int class = 0; class < s->classes; class++) s->fresh[class] = NONE;
    for (int step = s->steps - 1; step >= 0; step--) {
        s->later[step] = s->fresh[s->class_of[step]];
        if (s->ret[step] == FOREVER) s->fresh[s->class_of[step]] = step;
    }
    s->now.free = ~(Bits)0;
    s->tables = 1;
    s->frontier->count = 1;
    s->frontier->at[0] = (Config){s->initial, NONE, 0};
    is_done = true;
done:
    free(numbers);
    free(class_of);
    return is_done;
}

static PyObject *as_list(const int *numbers, int count) {
    PyObject *list = PyList_New(count);
    for (int i = 0; list && i < count; i++) {
        PyObject *number = PyLong_FromLong(numbers[i]);
        if (!number) {
            Py_DECREF(list);
            return NULL;
        }
        PyList_SetItem(list, i, number);
    }
    return list;
}

/* Return a path as search.py has them: (before, step, event). `made` holds those made already. */
static PyObject *as_path(const Search *s, int path, PyObject **made) {
    PyObject *before = s->paths[path].before == NONE ? Py_None : made[s->paths[path].before];
    return Py_BuildValue("(OiL)", before, s->paths[path].step,
                         (long long)s->ret[s->paths[path].last]);
}

/* Return the step that fits nowhere and the configurations that owe least: (step, [(path, owed)]). */
static PyObject *as_stuck(const Search *s) {
    const Configs *queue = s->queue;
    int chosen[DEAD_ENDS], count = 0, owed[CONFIGS];
    for (int i = 0; i < queue->count; i++) {
        owed[i] = 0;
        for (int j = 0; j < s->now.opens; j++)
            owed[i] += (queue->at[i].bits & s->now.open[j].owed) != 0;
    }
    for (; count < DEAD_ENDS && count < queue->count; count++) {
        int best = 0;
        for (int i = 1; i < queue->count; i++)
            if (owed[i] < owed[best]) best = i;
        chosen[count] = best;
        owed[best] = INT32_MAX;
    }
    PyObject *ends = PyList_New(0), **made = calloc((size_t)s->now.paths + 1, sizeof *made);
    int path = 0;
    bool is_done = ends && made;
    for (int i = 0; is_done && i < count; i++) /* mark what is wanted: Py_None is not made yet */
        for (int p = queue->at[chosen[i]].path; p != NONE && !made[p]; p = s->paths[p].before)
            made[p] = Py_None;
    for (; is_done && path < s->now.paths; path++) /* a path stands behind the one before it */
        if (made[path]) is_done = (made[path] = as_path(s, path, made)) != NULL;
    for (int i = 0; is_done && i < count; i++) {
        const Config *end = &queue->at[chosen[i]];
        int steps[BITS], still_owed = 0;
        for (int j = 0; j < s->now.opens; j++)
            if (end->bits & s->now.open[j].owed) steps[still_owed++] = s->now.open[j].step;
        PyObject *one = Py_BuildValue("(ON)", end->path == NONE ? Py_None : made[end->path],
                                      as_list(steps, still_owed));
        is_done = one && PyList_Append(ends, one) == 0;
        Py_XDECREF(one);
    }
    for (int p = 0; made && p < path; p++) Py_XDECREF(made[p]);
    free(made);
    if (is_done) return Py_BuildValue("(iN)", s->now.open[0].step, ends);
    Py_XDECREF(ends);
    return PyErr_Occurred() ? NULL : PyErr_NoMemory();
}

PyDoc_STRVAR(find_order_doc,
"find_order(of_class, call, ret, classes, needs, leaves, initial, moves_max, poll, after, /)\n--\n\n"
"Return an order of the steps, or where the search for one got stuck, or None.\n\n"
"`classes` are the numbers in `of_class`, in order, and the next two columns say what they do\n"
"to a register. `after` is the state after each class in each state for other models, or None.");

static PyObject *find_order(PyObject *module, PyObject *args) {
    (void)module;
    PyObject *columns[6], *poll, *after;
    long long initial, moves_max;
    if (!PyArg_ParseTuple(args, "OOOO!O!O!LLOO", &columns[0], &columns[1], &columns[2], &PyList_Type,
                          &columns[3], &PyList_Type, &columns[4], &PyList_Type, &columns[5], &initial,
                          &moves_max, &poll, &after))
        return NULL;
    Search search = {.moves_max = moves_max, .poll = poll};
    PyObject *order = NULL; /* or what was found in its place */
    if (begin(&search, columns, initial, after)) {
        Outcome outcome = drive(&search);
        if (outcome == DONE) {
            int *numbers = malloc(((size_t)search.steps + 1) * sizeof *numbers);
            int count = numbers ? write_order(&search, numbers) : NONE;
            order = count == NONE ? PyErr_NoMemory() : as_list(numbers, count);
            free(numbers);
        } else if (outcome == STUCK)
            order = as_stuck(&search);
        else if (!PyErr_Occurred())
            order = Py_NewRef(Py_None);
    }
    discard(&search);
    return order;
}

static PyMethodDef methods[] = {{"find_order", find_order, METH_VARARGS, find_order_doc}, {0}};
static struct PyModuleDef module = {PyModuleDef_HEAD_INIT, "_kernel", NULL, 0, methods, 0, 0, 0, 0};

PyMODINIT_FUNC PyInit__kernel(void) { return PyModuleDef_Init(&module); }
