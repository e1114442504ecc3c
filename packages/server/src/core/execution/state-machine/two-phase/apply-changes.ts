import { rulesAt } from "../../../base/index.ts";
import { newRow } from "../../../storage/store/index.ts";
import type { RowChange } from "../../commands/index.ts";
import type { ScriptTexts } from "../../scripting/index.ts";
import { clearDatabase, swapDatabases } from "../features/databases.ts";
import type { CommandState } from "../running/command-state.ts";
import { ScriptAction, type ScriptChange, type ShardChanges } from "./changes.ts";
import { recordCoordinatorIds } from "./coordinator-ids.ts";

/**
 * Applies a committed cross-shard batch, or a chunk of imported rows, in one step. No limit applies, because other
 * shards may already have applied their part. Returns false, without effect, if rows that it replaces are not in
 * memory.
 */
export function applyChanges(state: CommandState, changes: ShardChanges, version: number): boolean {
  const { context, databases, texts } = state;
  const rows = changes.rows.map(
    ({ slot, key, row }): RowChange => ({
      slot: databases.physicalSlotOf(slot),
      key,
      row: row && newRow(row.kind, row.expiresAtMs, version, row.payload),
    }),
  );
  if (!context.areCached(rows)) return false;
  for (const database of changes.clearedDatabases) clearDatabase(state, databases.physicalNumberOf(database));
  for (const { slot: logicalSlot, valueId, pages, unlinked } of changes.values) {
    const slot = databases.physicalSlotOf(logicalSlot);
    for (const [number, bytes] of pages) context.pages.putPage(slot, valueId, number, bytes);
    context.pages.unlink(slot, valueId, unlinked);
  }
  context.applyRemoteChanges(rows);
  if (rulesAt(context.level).recordsCoordinatorIds) recordCoordinatorIds(state.keyspace, changes);
  for (const [one, other] of changes.swaps) swapDatabases(state, one, other, version);
  // SCRIPT FLUSH skips shards without slots. Such a shard drops its scripts before it adopts those of the source.
  if (changes.acquisition !== undefined && state.ownership.report.owned.length === 0) texts.clear();
  if (changes.acquisition !== undefined && rulesAt(context.level).evictsLoadedScripts)
    adoptScripts(texts, changes.scripts);
  else for (const change of changes.scripts) applyScriptChange(texts, change);
  if (changes.libraries !== undefined) state.libraries.update(changes.libraries);
  if (changes.suspended !== undefined) databases.setSuspended(changes.suspended);
  return true;
}

function adoptScripts(texts: ScriptTexts, changes: readonly ScriptChange[]): void {
  texts.adopt(
    changes.flatMap(({ action, sha, text }) =>
      action === ScriptAction.pin && text !== null ? { sha, bytes: text } : [],
    ),
  );
  for (const change of changes) if (change.action !== ScriptAction.pin) applyScriptChange(texts, change);
}

function applyScriptChange(texts: ScriptTexts, { action, sha, text }: ScriptChange): void {
  if (action === ScriptAction.clear) texts.clear();
  else if (action === ScriptAction.pin && text !== null) texts.pin(sha, text);
  else texts.used(sha, text ?? undefined);
}
