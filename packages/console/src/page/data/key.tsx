import { keySlot } from "@sherd/client/protocol";
import { useMemo, useState } from "preact/hooks";
import { BLOOM_TYPE } from "../../model/bloom.ts";
import { preview, spelledOut, unescaped } from "../../model/bytes.ts";
import type { Change, Check } from "../../model/changes.ts";
import { COLLECTIONS } from "../../model/collections.ts";
import { JSON_TYPE } from "../../model/json-tree.ts";
import { describeKey, describeLength, type KeyFacts, removalOfKey, ttlForm, typeLabel } from "../../model/keys.ts";
import { offersOf, whyNotOffered } from "../../model/permissions.ts";
import { Dialog } from "../common/dialog.tsx";
import { linkToKey, useLoad, useSignedIn } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Empty, Failure } from "../common/parts.tsx";
import { BloomValue } from "./bloom.tsx";
import { type AskedChange, ChangeDialog } from "./change-dialog.tsx";
import { Countdown } from "./countdown.tsx";
import type { Database } from "./database.ts";
import { Groups } from "./groups.tsx";
import { JsonValue } from "./json.tsx";
import { CollectionValue, type Editor, LongText, StringValue, type ValueProps } from "./values.tsx";

interface Props {
  readonly database: Database;
  /** The key in escaped form. */
  readonly name: string;
  readonly version: number;
  refresh(): void;
}

type Asked = AskedChange | { readonly title: string; readonly parts: Parameters<Editor["show"]>[1] };

export function KeyView({ database, name, version, refresh }: Props) {
  const key = useMemo(() => unescaped(name), [name]);
  const { node } = useSignedIn();
  const { value, error, isLoading } = useLoad(
    () => Promise.all([describeKey(database, key), node.allowedCommands(key)]),
    [version],
  );
  const [facts, allowed = []] = value ?? [];
  const offers = offersOf(allowed, facts?.type, facts?.length);
  const [asked, setAsked] = useState<Asked>();
  const [shown, onShown] = useState<readonly Check[] | undefined>([]);
  const editor: Editor = {
    offers,
    onShown,
    edit: (title, form) => setAsked({ title, form }),
    remove: (title, what, change) => setAsked({ title, what, change }),
    show: (title, parts) => setAsked({ title, parts }),
  };
  const apply = (change: Change): Promise<void> =>
    database.change(key, change, allowed.includes("eval")).finally(refresh);
  const close = (): void => setAsked(undefined);
  const collection = COLLECTIONS.get(facts?.type ?? "");
  const exists = facts !== undefined && facts.type !== "none";
  const common = { database, keyBytes: key, version, editor };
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
          {exists && <KeyActions {...{ editor, facts }} keyBytes={key} shown={isLoading ? undefined : shown} />}
        </div>
      </header>
      <Failure error={error} />
      {facts === undefined && error === undefined && <Empty>Loading …</Empty>}
      {facts?.type === "none" && <Empty>This key does not exist.</Empty>}
      {exists && <Facts {...{ facts, allowed }} slot={keySlot(key)} />}
      {facts?.type === "string" && <StringValue {...common} length={facts.length} />}
      {facts?.type === JSON_TYPE && <JsonValue {...common} length={facts.length} />}
      {facts?.type === BLOOM_TYPE && <BloomValue {...common} />}
      {facts?.type === "stream" && <Groups {...common} />}
      {collection && <CollectionValue key={facts?.type} {...common} collection={collection} />}
      {asked && <AskedDialog asked={asked} apply={apply} onClose={close} />}
    </section>
  );
}

interface ActionsProps extends Pick<ValueProps, "editor" | "keyBytes"> {
  readonly facts: KeyFacts;
  /** Undefined while the key is being read, because the user's own last change would count as a conflict. */
  readonly shown: readonly Check[] | undefined;
}

function KeyActions({ editor, keyBytes: key, facts, shown }: ActionsProps) {
  const button = (label: string, onClick: (checks: readonly Check[]) => void) => (
    <button type="button" aria-disabled={shown === undefined} onClick={shown && (() => onClick(shown))}>
      {label}
    </button>
  );
  return (
    <>
      {editor.offers.setTtl && button("Set TTL", (checks) => editor.edit("Set the TTL", ttlForm(key, facts, checks)))}
      {editor.offers.deleteKey &&
        button("Delete key", (checks) =>
          editor.remove("Delete this key?", spelledOut(preview(key)), removalOfKey(key, facts, checks)),
        )}
    </>
  );
}

function Facts({ facts, allowed, slot }: { facts: KeyFacts; allowed: readonly string[]; slot: number }) {
  const { type, length, expiry } = facts;
  const reason = whyNotOffered(allowed, type, length);
  return (
    <>
      <p class="facts muted">
        <span>{typeLabel(type)}</span>
        <span>{describeLength(facts)}</span>
        <span>{expiry.atMs === undefined ? "no TTL" : <Countdown atMs={expiry.atMs} prefix="expires in " />}</span>
        <span>slot {slot}</span>
      </p>
      {reason && <p class="muted">{reason}</p>}
    </>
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
  return <ChangeDialog {...{ asked, apply, onClose }} />;
}
