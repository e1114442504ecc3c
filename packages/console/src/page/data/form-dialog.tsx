import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { escaped, plainText, unescaped, utf8Bytes } from "../../model/bytes.ts";
import type { Field } from "../../model/forms.ts";
import { Dialog } from "../common/dialog.tsx";
import { Failure } from "../common/parts.tsx";

/** A text field with more than this becomes too slow to use. */
const EDITED_BYTES_MAX = 1024 * 1024;

interface Props {
  readonly title: string;
  /** They must not change while the dialog is open, except by being replaced with empty ones. */
  readonly fields: readonly Field[];
  onSave(values: readonly Uint8Array[]): Promise<void>;
  onClose(): void;
  readonly children?: ComponentChildren;
}

/** Edits bytes as plain text, or with escapes if they are not plain text or the user asks for that. */
export function FormDialog({ title, fields, onSave, onClose, children }: Props) {
  const isTooLarge = fields.some(({ value }) => value.length > EDITED_BYTES_MAX);
  const [hasEscapes, setEscapes] = useState(
    () => !isTooLarge && fields.some(({ value }) => typeof value !== "string" && plainText(value) === undefined),
  );
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>({});
  const textOf = ({ label, value }: Field): string =>
    typed[label] ??
    (typeof value === "string" ? value : hasEscapes ? escaped(value) : (plainText(value) ?? escaped(value)));
  const bytesOf = (field: Field): Uint8Array => {
    if (typeof field.value === "string") return utf8Bytes(textOf(field).trim());
    if (typed[field.label] === undefined) return field.value;
    return hasEscapes ? unescaped(textOf(field)) : utf8Bytes(textOf(field));
  };
  const needsEscapes = fields.some(
    ({ value }) => !isTooLarge && typeof value !== "string" && plainText(value) === undefined,
  );
  const save = async (): Promise<void> => onSave(fields.map(bytesOf));
  return (
    <Dialog title={title} action="Save" onConfirm={isTooLarge ? undefined : save} onClose={onClose}>
      {children}
      {isTooLarge && <Failure error={new Error("The console edits elements of up to 1 MiB. Use a client.")} />}
      {!isTooLarge &&
        fields.map((field) => (
          <label key={field.label}>
            {field.label}
            <Input field={field} text={textOf(field)} onInput={(text) => setTyped({ ...typed, [field.label]: text })} />
          </label>
        ))}
      {!isTooLarge && fields.some(({ value }) => typeof value !== "string") && (
        <label class="check">
          <input
            type="checkbox"
            checked={hasEscapes}
            disabled={needsEscapes}
            onChange={() => setEscapes(!hasEscapes)}
          />
          <span>
            Interpret the escapes <code>\xNN</code> <code>\n</code> <code>\r</code> <code>\t</code> <code>\\</code>
          </span>
        </label>
      )}
    </Dialog>
  );
}

function Input({
  field,
  text,
  onInput,
}: {
  readonly field: Field;
  readonly text: string;
  onInput(text: string): void;
}) {
  const { label, value, choices } = field;
  const common = {
    "aria-label": label,
    value: text,
    onInput: (event: Event) => onInput((event.currentTarget as HTMLInputElement).value),
  };
  if (choices !== undefined) {
    return (
      <select {...common}>
        {choices.map((choice) => (
          <option>{choice}</option>
        ))}
      </select>
    );
  }
  if (typeof value === "string") return <input {...common} placeholder={label.startsWith("TTL") ? "none" : ""} />;
  const isName = value.length === 0 && (label === "Key" || label === "Field");
  if (isName) return <input {...common} class="mono" spellcheck={false} autocapitalize="none" />;
  return <textarea {...common} class="mono" spellcheck={false} rows={value.length > 300 ? 14 : 5} />;
}
