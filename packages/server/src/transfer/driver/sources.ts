import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import type { Monitor, TransferSource } from "./types.ts";

/** The contents of an export. */
export const fileSource = (input: data.Input, origin: data.Origin = {}): TransferSource => ({
  extras: origin,
  read: (handlers) => data.readInput(input, handlers),
});

/** The contents of a store, of stopped nodes or of a replayed archive. */
export const openedSource = (source: data.ExportSource): TransferSource => ({
  total: source.total,
  extras: source.extras,
  async read(sink) {
    data.mustCover(await source.read(sink));
    return { note: source.note, unread: source.unread, mismatches: source.mismatches };
  },
});

/** Runs `body` with a source. If its snapshot is lost and `mayRepeat` is set, `body` runs again with a new one. */
export async function withSource<T>(
  open: () => Promise<data.ExportSource>,
  { mayRepeat, warn }: { readonly mayRepeat: boolean; readonly warn: Monitor["warn"] },
  body: (source: data.ExportSource) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const source = await open();
    try {
      return await body(source);
    } catch (error) {
      const isLost = error instanceof SherdError && error.code === "SHERD_SNAPSHOT_LOST";
      if (!isLost || !mayRepeat || attempt === data.SNAPSHOT_ATTEMPTS_MAX) throw error;
      warn(`${error.detail} The export starts again.\n`);
    } finally {
      await data.namingFile("the temporary files of the export", () => source.close());
    }
  }
}
