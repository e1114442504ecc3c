import { useState } from "preact/hooks";
import { latin1Bytes, preview, spelledOut } from "../../model/bytes.ts";
import {
  type DeletionCounts,
  type DeletionPreview,
  deletePreviewed,
  NOTHING_DELETED,
  previewDeletion,
  type Selection,
} from "../../model/deletion.ts";
import { count, counted, searched } from "../../model/format.ts";
import { typeLabel } from "../../model/keys.ts";
import { isPattern } from "../../model/patterns.ts";
import { Dialog } from "../common/dialog.tsx";
import { useLoad } from "../common/hooks.ts";
import { Failure } from "../common/parts.tsx";
import { useDatabase } from "./database.ts";

const NAMES_SHOWN = 10;

interface Props extends Selection {
  readonly number: number;
  onClose(): void;
}

/** Closing the dialog closes its connection, which ends the preview or the deletion. */
export function DeleteDialog(props: Props) {
  // The address, and with it the database, can change behind an open dialog.
  const [{ number, search, type }] = useState(props);
  const database = useDatabase(number);
  const [progress, setProgress] = useState("");
  const report = (keys: number, cursor: string): void => setProgress(`${count(keys)} found, ${searched(cursor)}`);
  const { value: found, error, isLoading } = useLoad(() => previewDeletion(database, { search, type }, report), []);
  const [isConfirmed, setConfirmed] = useState(false);
  return (
    <Dialog title={`Delete keys in DB ${number}`} onClose={props.onClose}>
      <p>
        Keys {type !== "" && `of type ${typeLabel(type)} `}that{" "}
        {isPattern(search) ? "match or are named" : "begin with"}:
      </p>
      <pre>{search}</pre>
      <Failure error={error} />
      {isLoading && <p role="status">Searching … {progress}</p>}
      {found &&
        (isConfirmed ? <Deletion found={found} /> : <Preview found={found} onConfirm={() => setConfirmed(true)} />)}
      {found?.isComplete === false && <p>More keys match than one preview can hold. Repeat this to delete the rest.</p>}
    </Dialog>
  );
}

function Preview({ found: { names }, onConfirm }: { readonly found: DeletionPreview; onConfirm(): void }) {
  const [typed, setTyped] = useState("");
  if (names.length === 0) return <p role="status">No key was found.</p>;
  const isTyped = typed.replaceAll(",", "").trim() === `${names.length}`;
  return (
    <>
      <p role="status">
        {counted(names.length, "key")} will be deleted{names.length > NAMES_SHOWN && ", including these"}:
      </p>
      <pre>
        {names
          .slice(0, NAMES_SHOWN)
          .map((name) => spelledOut(preview(latin1Bytes(name))))
          .join("\n")}
      </pre>
      <label>
        This cannot be undone. Type the number of keys to confirm.
        <input inputMode="numeric" value={typed} onInput={({ currentTarget }) => setTyped(currentTarget.value)} />
      </label>
      <button type="button" class="danger" aria-disabled={!isTyped} onClick={isTyped ? onConfirm : undefined}>
        Delete {counted(names.length, "key")}
      </button>
    </>
  );
}

function Deletion({ found }: { readonly found: DeletionPreview }) {
  const [stop] = useState(() => new AbortController());
  const [{ deleted, missing, denied }, setCounts] = useState<DeletionCounts>(NOTHING_DELETED);
  const { error, isLoading } = useLoad(() => deletePreviewed(found, stop.signal, setCounts), []);
  const [done, all] = [deleted + missing + denied, found.names.length];
  return (
    <>
      <div class="progress">
        <progress max={all} value={done} aria-label="Deletion" />
        <p role="status">
          {!isLoading && (done === all ? "Done. " : "Stopped. ")}
          Deleted {count(deleted)} of {counted(all, "key")}.{missing > 0 && ` ${count(missing)} no longer existed.`}
          {denied > 0 && ` You have no permission to delete ${count(denied)}.`}
        </p>
      </div>
      <Failure error={error} />
      {isLoading && (
        <button type="button" onClick={() => stop.abort()}>
          Stop
        </button>
      )}
    </>
  );
}
