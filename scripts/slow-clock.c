/* With this library, the monotonic clock of a program runs QUORATE_LAB_SLOW times more slowly, and its waits take longer.
 * In QEMU, this slows every emulated timer and the watchdog, so a machine gets more work done in each of its own seconds.
 * Commands on the lab's client get the library, too, so that their timeouts fit the machines.
 *
 * Waiting need not be slow. As a program, this file moves the clock forward whenever the computer has nothing to do.
 * The file that QUORATE_LAB_SKIPPED names has the sum of these steps in nanoseconds, so all machines have one time. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000L
#define LOOK 1000000L /* After so many real nanoseconds, the clock can take its next step. */
#define STEP (2 * LOOK)
#define FOREVER_S 100000000L /* A longer time is a date or "no limit", and stays as it is. */
#define ORIGINAL(name) \
  static __typeof__(name) *original; \
  if (!original) original = dlsym(RTLD_NEXT, #name)

static long factor = 1;
static _Atomic long nothing, *skipped = &nothing;

__attribute__((constructor)) static void read_settings(void) {
  const char *text = getenv("QUORATE_LAB_SLOW"), *path = getenv("QUORATE_LAB_SKIPPED");
  if (text) factor = atol(text);
  if (!path) return;
  int file = open(path, O_RDWR);
  skipped = mmap(NULL, sizeof *skipped, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (skipped == MAP_FAILED) perror(path), exit(1);
  close(file);
}

static long to_ns(struct timespec time) { return time.tv_sec * SECOND + time.tv_nsec; }

static struct timespec from_ns(long ns) { return (struct timespec){.tv_sec = ns / SECOND, .tv_nsec = ns % SECOND}; }

static struct timespec real_deadline(struct timespec time) {
  return time.tv_sec >= FOREVER_S ? time : from_ns((to_ns(time) - *skipped) * factor);
}

static int longer_ms(int limit_ms) { return limit_ms > 0 && limit_ms < INT_MAX / factor ? limit_ms * factor : limit_ms; }

int clock_gettime(clockid_t clock, struct timespec *time) {
  ORIGINAL(clock_gettime);
  int failed = original(clock, time);
  if (!failed && clock == CLOCK_MONOTONIC) *time = from_ns(to_ns(*time) / factor + *skipped);
  return failed;
}

static long now_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return to_ns(time);
}

/* All timers of QEMU wait here. The clock can take steps meanwhile, so the wait has several parts. */
int ppoll(struct pollfd *files, nfds_t count, const struct timespec *limit, const sigset_t *signals) {
  ORIGINAL(ppoll);
  if (!limit || limit->tv_sec >= FOREVER_S) return original(files, count, limit, signals);
  long left = to_ns(*limit), deadline = now_ns() + left;
  int ready;
  do {
    long part = LOOK + left / (STEP / LOOK);
    struct timespec real = from_ns(part < left * factor ? part : left * factor);
    ready = original(files, count, &real, signals);
  } while (!ready && (left = deadline - now_ns()) > 0);
  return ready;
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
  ORIGINAL(pthread_cond_timedwait);
  struct timespec real = real_deadline(*deadline);
  return original(condition, mutex, &real);
}

int poll(struct pollfd *files, nfds_t count, int limit_ms) {
  ORIGINAL(poll);
  return original(files, count, longer_ms(limit_ms));
}

int epoll_wait(int files, struct epoll_event *events, int count, int limit_ms) {
  ORIGINAL(epoll_wait);
  return original(files, events, count, longer_ms(limit_ms));
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
  ORIGINAL(clock_nanosleep);
  struct timespec real = clock == CLOCK_MONOTONIC && flags == TIMER_ABSTIME ? real_deadline(*time) : *time;
  return original(clock, flags, &real, left);
}

int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *deadline) {
  ORIGINAL(sem_clockwait);
  struct timespec real = real_deadline(*deadline);
  return original(semaphore, clock, &real);
}

int main(void) {
  char text[128] = "";
  int load = open("/proc/loadavg", O_RDONLY), running;
  while (pread(load, text, sizeof text - 1, 0) > 0 && sscanf(text, "%*s %*s %*s %d", &running) == 1) {
    if (running == 1) *skipped += STEP; /* only this program wants a processor */
    usleep(LOOK / 1000);
  }
  return 1;
}
