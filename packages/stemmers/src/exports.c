// The module exports `buffer`, and for each language a function with its name. That replaces the word at the start of
// the buffer by its stem, and returns the stem's length, or 0 if there is none. build.sh writes languages.h.

#include <string.h>

#include "api.h"

symbol buffer[256];

// Each word gets a new environment, so that its stem cannot depend on earlier words.
static int stem_with(struct SN_env *env, int (*stem)(struct SN_env *), void (*close)(struct SN_env *), int length) {
  if (env == NULL || SN_set_current(env, length, buffer) != 0) __builtin_trap();
  int stem_length = stem(env) < 0 || env->l > (int)sizeof buffer ? 0 : env->l;
  memcpy(buffer, env->p, stem_length);
  close(env);
  return stem_length;
}

#define LANGUAGE(name)                                                   \
  struct SN_env *name##_create_env(void);                                \
  int name##_stem(struct SN_env *);                                      \
  void name##_close_env(struct SN_env *);                                \
  __attribute__((export_name(#name))) int name(int length) {             \
    return stem_with(name##_create_env(), name##_stem, name##_close_env, length); \
  }

#include "languages.h"
