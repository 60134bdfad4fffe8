/* Stands before each source that has mutants (conditions.py), so that one build serves for all of them.
 *
 * MUTANT is the number of the condition to remove. MUTANT_REACHED names a file with one byte for each condition, which is
 * set when the condition makes a difference. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static long mutant_number = -1;
static char *mutant_reached = MAP_FAILED;

__attribute__((constructor)) static void mutant_read_environment(void) {
    const char *number = getenv("MUTANT");
    const char *path = getenv("MUTANT_REACHED");
    if (number != NULL) {
        mutant_number = atol(number);
    }
    const int file = path == NULL ? -1 : open(path, O_RDWR);
    if (file >= 0) {
        mutant_reached = mmap(NULL, (size_t)lseek(file, 0, SEEK_END), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
        close(file);
    }
}

/* Returns `forced` if this is the condition to remove, and otherwise its real value. */
static inline int mutant_switch(long number, int forced, int value) {
    if (value != forced && mutant_reached != MAP_FAILED) {
        mutant_reached[number] = 1;
    }
    return number == mutant_number ? forced : value;
}
