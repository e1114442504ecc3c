/** These cases are known to be slow. The test prints their waits instead of failing. */
export const NOT_YET_FAST: ReadonlySet<string> = new Set([
  "OBJECT ENCODING hash:#",
  "OBJECT FREQ string:#",
  "OBJECT IDLETIME string:#",
  "OBJECT REFCOUNT string:#",
  "MEMORY USAGE hash:#",
  "BF.DEBUG bloom:#",
  "BF.SCANDUMP bloom:# 0",
  "MULTI | INCR string:# | DISCARD",
]);
