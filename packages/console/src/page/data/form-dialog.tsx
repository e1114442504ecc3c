import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { escaped, plainText, unescaped, utf8Bytes } from "../../model/bytes.ts";
import { EDITED_BYTES_MAX, type Field } from "../../model/forms.ts";
import { Dialog } from "../common/dialog.tsx";
import { Failure } from "../common/parts.tsx";

interface Props {
  readonly title: string;
  /** They must not change while the dialog is open, except by being replaced with empty ones. */
  readonly fields: readonly Field[];
  onSave(values: readonly Uint8Array[]): Promise<void>;
  onClose(): void;
  readonly action?: string;
  /** These come before and after the fields. */
  readonly children?: ComponentChildren;
  readonly below?: ComponentChildren;
}

/** The text of each field by its label. */
interface Texts {
  readonly hasEscapes: boolean;
  readonly byLabel: Readonly<Record<string, string>>;
}

/** A name has an input of one line. */
const isName = (label: string): boolean => label === "Key" || label === "Field" || label === "Name";
const LINE_FEED = 0x0a;

/** Returns the values as plain text if that is wanted and possible, and otherwise with escapes. */
function textsOf(fields: readonly Field[], wantsEscapes: boolean): Texts {
  const plain = fields.map(({ label, value }) => {
    if (typeof value === "string") return value;
    return isName(label) && value.includes(LINE_FEED) ? undefined : plainText(value);
  });
  const hasEscapes = wantsEscapes || plain.includes(undefined);
  const texts = fields.map(({ label, value }, at) => [
    label,
    hasEscapes && typeof value !== "string" ? escaped(value) : (plain[at] as string),
  ]);
  return { hasEscapes, byLabel: Object.fromEntries(texts) };
}

const NOT_PLAIN = new Error("This is not plain text, so it can be shown only with escapes.");
const TOO_LARGE = new Error("The console edits elements of up to 1 MiB. Use a client.");

export function FormDialog(props: Props) {
  const { title, fields, onClose } = props;
  if (fields.every(({ value }) => value.length <= EDITED_BYTES_MAX)) return <Editor {...props} />;
  return (
    <Dialog {...{ title, onClose }}>
      <Failure error={TOO_LARGE} />
    </Dialog>
  );
}

/**
 * Edits bytes as plain text or with escapes. Switching between the two converts the text, and never changes the bytes.
 */
function Editor({ title, fields, onSave, onClose, action = "Save", children, below }: Props) {
  const [{ hasEscapes, byLabel }, setTexts] = useState(() => textsOf(fields, false));
  const [error, setError] = useState<Error>();
  const textOf = ({ label, value }: Field): string => byLabel[label] ?? (typeof value === "string" ? value : "");
  const valueOf = (field: Field): Field["value"] =>
    typeof field.value === "string" ? textOf(field).trim() : (hasEscapes ? unescaped : utf8Bytes)(textOf(field));
  const toggle = (): void => {
    const converted = textsOf(
      fields.map((field) => ({ ...field, value: valueOf(field) })),
      !hasEscapes,
    );
    setTexts(converted);
    setError(converted.hasEscapes === hasEscapes ? NOT_PLAIN : undefined);
  };
  const save = async (): Promise<void> =>
    onSave(fields.map(valueOf).map((value) => (typeof value === "string" ? utf8Bytes(value) : value)));
  const type = (label: string, text: string): void =>
    setTexts((old) => ({ ...old, byLabel: { ...old.byLabel, [label]: text } }));
  return (
    <Dialog title={title} action={action} onConfirm={save} onClose={onClose}>
      {children}
      {fields.map((field) => (
        <label key={field.label}>
          {field.label}
          <Input field={field} text={textOf(field)} onInput={(text) => type(field.label, text)} />
        </label>
      ))}
      {fields.some(({ value }) => typeof value !== "string") && (
        <label class="check">
          <input type="checkbox" checked={hasEscapes} onChange={toggle} />
          <span>
            Use the escapes <code>\xNN</code> <code>\n</code> <code>\r</code> <code>\t</code> <code>\\</code>
          </span>
        </label>
      )}
      <Failure error={error} />
      {below}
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
  if (isName(label)) return <input {...common} class="mono" spellcheck={false} autocapitalize="none" />;
  return <textarea {...common} class="mono" spellcheck={false} rows={value.length > 300 ? 14 : 5} />;
}
