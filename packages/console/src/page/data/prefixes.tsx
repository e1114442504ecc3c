import { useMemo, useState } from "preact/hooks";
import { latin1Bytes, preview } from "../../model/bytes.ts";
import { count, counted, size } from "../../model/format.ts";
import { searchForPrefix } from "../../model/patterns.ts";
import { type Branch, branchesOf, type KeySample, sampleKeys } from "../../model/prefixes.ts";
import { Dialog } from "../common/dialog.tsx";
import { useLoad } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Failure, Table } from "../common/parts.tsx";
import { useDatabase } from "./database.ts";

const DEPTH_MAX = 8;

interface Props {
  readonly number: number;
  onSearch(text: string): void;
  onClose(): void;
}

export function PrefixDialog({ number, onSearch, onClose }: Props) {
  const database = useDatabase(number);
  const [share, setShare] = useState(0);
  const { value: sample, error, isLoading } = useLoad(() => sampleKeys(database, setShare), [database]);
  const choose = (prefix: string): void => {
    onSearch(searchForPrefix(latin1Bytes(prefix)));
    onClose();
  };
  return (
    <Dialog title={`Key prefixes in DB ${number}`} onClose={onClose}>
      <Failure error={error} />
      {isLoading && (
        <div class="progress">
          <progress value={share} aria-label="Sampling" />
          <p>Sampling the keys …</p>
        </div>
      )}
      {sample && (
        <div class="prefixes">
          <p class="muted">
            Estimates from a sample of {count(sample.sizes.size)} of {counted(sample.total, "key")}.
            {sample.sizes.size < sample.total &&
              " It can miss rare or large keys, and misjudge keys that share a hash tag."}
          </p>
          <Table label="Prefixes" columns={["Prefix", ">Keys", ">Size", ">Sampled"]} minor={[4]}>
            <Branches {...{ sample, choose }} parent="" depth={0} />
          </Table>
        </div>
      )}
    </Dialog>
  );
}

interface Level {
  readonly sample: KeySample;
  readonly parent: string;
  readonly depth: number;
  choose(prefix: string): void;
}

function Branches(level: Level) {
  const branches = useMemo(() => branchesOf(level.sample, level.parent), [level.sample, level.parent]);
  return (
    <>
      {branches.map((branch) => (
        <Row key={branch.prefix} {...{ level, branch }} />
      ))}
    </>
  );
}

function Row({ level, branch }: { readonly level: Level; readonly branch: Branch }) {
  const { prefix, keys, bytes, sampled, hasBranches } = branch;
  const { sample, parent, depth, choose } = level;
  const [isOpen, setOpen] = useState(false);
  const name = useMemo(() => preview(latin1Bytes(prefix?.slice(parent.length) ?? "")), [prefix]);
  return (
    <>
      <tr>
        <td class="wide" style={{ paddingLeft: `${24 + 16 * depth}px` }}>
          {hasBranches && depth + 1 < DEPTH_MAX && (
            <button
              type="button"
              class="quiet"
              aria-label={`Prefixes below ${name}`}
              aria-expanded={isOpen}
              onClick={() => setOpen(!isOpen)}
            >
              {isOpen ? "▾" : "▸"}
            </button>
          )}
          {prefix === undefined ? (
            <span class="muted">other keys</span>
          ) : (
            <button type="button" class="quiet mono" onClick={() => choose(prefix)}>
              <Marked text={name} />
            </button>
          )}
        </td>
        <td class="number">
          {sample.sizes.size < sample.total ? `≈ ${count(Number(keys.toPrecision(2)))}` : count(sampled)}
        </td>
        <td class="number">{bytes === undefined ? "unknown" : `≈ ${size(bytes)}`}</td>
        <td class="number muted">{count(sampled)}</td>
      </tr>
      {isOpen && prefix !== undefined && <Branches {...level} parent={prefix} depth={depth + 1} />}
    </>
  );
}
