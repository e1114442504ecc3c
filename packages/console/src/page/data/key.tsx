import { keySlot } from "@sherd/client/protocol";
import { useMemo, useState } from "preact/hooks";
import { BLOOM_TYPE } from "../../model/bloom.ts";
import { preview, spelledOut, unescaped } from "../../model/bytes.ts";
import { COLLECTIONS } from "../../model/collections.ts";
import type { Change } from "../../model/commands.ts";
import { duration } from "../../model/format.ts";
import type { Form } from "../../model/forms.ts";
import { JSON_TYPE } from "../../model/json-tree.ts";
import { describeKey, describeLength, ttlForm, typeLabel } from "../../model/keys.ts";
import { offersOf } from "../../model/permissions.ts";
import { Dialog } from "../common/dialog.tsx";
import { linkToKey, useLoad, useSignedIn } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Empty, Failure } from "../common/parts.tsx";
import { BloomValue } from "./bloom.tsx";
import type { Database } from "./database.ts";
import { FormDialog } from "./form-dialog.tsx";
import { Groups } from "./groups.tsx";
import { JsonValue } from "./json.tsx";
import { CollectionValue, type Editor, LongText, StringValue } from "./values.tsx";

interface Props {
  readonly database: Database;
  /** The key in escaped form. */
  readonly name: string;
  readonly version: number;
  refresh(): void;
}

type Asked = { readonly title: string } & (
  | { readonly form: Form }
  | { readonly change: Change; readonly what: string }
  | { readonly parts: Parameters<Editor["show"]>[1] }
);

export function KeyView({ database, name, version, refresh }: Props) {
  const key = useMemo(() => unescaped(name), [name]);
  const { node } = useSignedIn();
  const { value, error } = useLoad(
    () => Promise.all([describeKey(database, key), node.allowedCommands(key)]),
    [version],
  );
  const [facts, allowed = []] = value ?? [];
  const offers = offersOf(allowed, facts?.type, facts?.length);
  const [asked, setAsked] = useState<Asked>();
  const editor: Editor = {
    offers,
    edit: (title, form) => setAsked({ title, form }),
    remove: (title, what, change) => setAsked({ title, what, change }),
    show: (title, parts) => setAsked({ title, parts }),
  };
  const apply = (change: Change): Promise<void> => database.change(key, change).then(refresh);
  const close = (): void => setAsked(undefined);
  const collection = COLLECTIONS.get(facts?.type ?? "");
  const exists = facts !== undefined && facts.type !== "none";
  const common = { database, keyBytes: key, version, editor };
  const remove = (): void => editor.remove("Delete this key?", spelledOut(preview(key)), { writes: [["UNLINK", key]] });
  return (
    <section class="card value" aria-label="Value">
      <a class="back" href={linkToKey(database.number)}>
        All keys
      </a>
      <header>
        <h2 class="mono">{name === "" ? "(empty name)" : <Marked text={preview(key, 1_024)} />}</h2>
        <div class="tools">
          <button type="button" class="quiet" onClick={refresh}>
            Refresh
          </button>
          {exists && [
            offers.setTtl && (
              <button type="button" onClick={() => editor.edit("Set the TTL", ttlForm(key, facts))}>
                Set TTL
              </button>
            ),
            offers.deleteKey && (
              <button type="button" onClick={remove}>
                Delete key
              </button>
            ),
          ]}
        </div>
      </header>
      <Failure error={error} />
      {facts === undefined && error === undefined && <Empty>Loading …</Empty>}
      {facts?.type === "none" && <Empty>This key does not exist.</Empty>}
      {exists && (
        <p class="facts muted">
          <span>{typeLabel(facts.type)}</span>
          <span>{describeLength(facts)}</span>
          <span>{facts.ttlMs === undefined ? "no TTL" : `expires in ${duration(facts.ttlMs)}`}</span>
          <span>slot {keySlot(key)}</span>
        </p>
      )}
      {facts?.type === "string" && <StringValue {...common} length={facts.length} />}
      {facts?.type === JSON_TYPE && <JsonValue {...common} length={facts.length} />}
      {facts?.type === BLOOM_TYPE && <BloomValue {...common} />}
      {facts?.type === "stream" && <Groups {...common} />}
      {collection && <CollectionValue key={facts?.type} {...common} collection={collection} />}
      {asked && <AskedDialog asked={asked} apply={apply} onClose={close} />}
    </section>
  );
}

function AskedDialog({
  asked,
  apply,
  onClose,
}: {
  asked: Asked;
  apply(change: Change): Promise<void>;
  onClose(): void;
}) {
  if ("parts" in asked) {
    return (
      <Dialog title={asked.title} onClose={onClose}>
        {asked.parts.map(([label, bytes]) => (
          <LongText {...{ label, bytes }} />
        ))}
      </Dialog>
    );
  }
  if ("form" in asked) {
    const { title, form } = asked;
    return <FormDialog {...{ title, onClose }} fields={form.fields} onSave={(values) => apply(form.change(values))} />;
  }
  return (
    <Dialog title={asked.title} action="Delete" isDangerous onConfirm={() => apply(asked.change)} onClose={onClose}>
      <pre>{asked.what}</pre>
      <p>This cannot be undone.</p>
    </Dialog>
  );
}
