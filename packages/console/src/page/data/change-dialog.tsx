import { useState } from "preact/hooks";
import { type Change, Conflict } from "../../model/changes.ts";
import { counted } from "../../model/format.ts";
import type { Form } from "../../model/forms.ts";
import { Dialog } from "../common/dialog.tsx";
import { FormDialog } from "./form-dialog.tsx";
import { LongText } from "./values.tsx";

const DIFFERENCES_SHOWN_MAX = 3;

export type AskedChange = { readonly title: string } & (
  | { readonly form: Form }
  | { readonly change: Change; readonly what: string }
);

interface Props {
  readonly asked: AskedChange;
  apply(change: Change): Promise<void>;
  onClose(): void;
}

/** Asks for an edit or a deletion. After a conflict it keeps its inputs, and shows what the other client has stored. */
export function ChangeDialog({ asked, apply, onClose }: Props) {
  const [conflict, setConflict] = useState<Conflict>();
  const confirm = async (change: Change): Promise<void> => {
    try {
      await apply(conflict?.resolve(change) ?? change);
    } catch (error) {
      if (error instanceof Conflict) setConflict(error);
      throw error;
    }
  };
  const { title } = asked;
  const anyway = conflict?.remedy === undefined ? "" : " anyway";
  const differences = conflict && <Differences conflict={conflict} />;
  if ("form" in asked) {
    const { form } = asked;
    const onSave = (values: readonly Uint8Array[]): Promise<void> => confirm(form.change(values));
    return (
      <FormDialog {...{ title, onClose, onSave }} action={`Save${anyway}`} fields={form.fields} below={differences} />
    );
  }
  return (
    <Dialog {...{ title, onClose }} action={`Delete${anyway}`} isDangerous onConfirm={() => confirm(asked.change)}>
      <pre>{asked.what}</pre>
      <p>This cannot be undone.</p>
      {differences}
    </Dialog>
  );
}

function Differences({ conflict: { differences } }: { readonly conflict: Conflict }) {
  const more = differences.length - DIFFERENCES_SHOWN_MAX;
  return (
    <>
      {differences.slice(0, DIFFERENCES_SHOWN_MAX).map(({ label, now }) => {
        if (now === undefined) return <p>{`${label} no longer exists.`}</p>;
        if (typeof now === "string") return <p>{`${label} is now: ${now}`}</p>;
        return <LongText key={now} label={`${label} is now`} bytes={now} />;
      })}
      {more > 0 && <p class="muted">{`There ${more === 1 ? "is" : "are"} ${counted(more, "more difference")}.`}</p>}
    </>
  );
}
