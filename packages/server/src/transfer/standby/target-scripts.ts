import { textOf } from "../data/index.ts";

/**
 * Loading this many scripts again takes little time. No script runs on a standby, so only another load tells it which
 * ones are in use and must not be evicted.
 */
const RECENT_SCRIPTS = 100;

/** Remembers the scripts that a target has been given, and plans the commands that bring it up to date. */
export class TargetScripts {
  readonly #loaded: Set<string> = new Set();

  /**
   * `scripts` are those of the source, the least recently used first. Only a flush removes scripts. Those that the source
   * has evicted therefore stay until they are as many as the others, so that a round costs about as much as its changes.
   * After a failure of the planned commands, the caller must discard this object.
   */
  plan(scripts: readonly Uint8Array[]): { readonly flushes: boolean; readonly texts: readonly Uint8Array[] } {
    const loaded = this.#loaded;
    const kept = scripts.filter((text) => loaded.has(textOf(text))).length;
    const removed = loaded.size - kept;
    const flushes = removed > 0 && kept <= Math.max(removed, RECENT_SCRIPTS);
    if (flushes) loaded.clear();
    const recentFrom = scripts.length - (removed > 0 ? scripts.length - kept + RECENT_SCRIPTS : 0);
    const texts = scripts.filter((text, at) => at >= recentFrom || !loaded.has(textOf(text)));
    for (const text of texts) loaded.add(textOf(text));
    return { flushes, texts };
  }
}
