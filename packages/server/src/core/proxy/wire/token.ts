import type { Env } from "../../env/index.ts";

/** Returns a random name for SHERD.VIA. */
export const newToken = (env: Pick<Env, "random32">): string =>
  Array.from({ length: 3 }, () => env.random32().toString(36).padStart(7, "0")).join("");
