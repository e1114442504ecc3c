import { useState } from "preact/hooks";
import type { ClusterView, MemberAction, NodeSummary, PlanCheck } from "../../model/api.ts";
import type { Command } from "../../model/commands.ts";
import { counted, range, SLOT_COUNT, size, slotCount, sum } from "../../model/format.ts";
import { memberSteps, movesIn, type SlotMove } from "../../model/plans.ts";
import { Dialog } from "../common/dialog.tsx";
import { useLoad, useSignedIn } from "../common/hooks.ts";
import type { NodeAccess } from "../common/node.ts";
import { Failure, Prose, Table } from "../common/parts.tsx";

export const LABELS: Readonly<Record<MemberAction, string>> = {
  drain: "Drain",
  fill: "Fill",
  remove: "Remove",
  replace: "Replace",
};

const MOVES_SHOWN_MAX = 200;

interface Props {
  readonly cluster: ClusterView;
  onClose(): void;
}

const send = (node: NodeAccess, command: Command) => node.withConnection(0, (caller) => caller.call(command));

export function MemberDialog({
  action,
  member,
  cluster,
  onClose,
}: Props & { action: MemberAction; member: NodeSummary }) {
  const { node } = useSignedIn();
  const route = `plan?${new URLSearchParams({ action, node: member.name })}`;
  const { value, error } = useLoad(() => node.get<PlanCheck>(route), [route]);
  const isPossible = value !== undefined && value.obstacle === undefined;
  const confirm = async (): Promise<void> => void (await send(node, ["CLUSTER", `${action}-node`, member.name]));
  return (
    <Dialog
      title={`${LABELS[action]} ${member.name}?`}
      action={LABELS[action]}
      isDangerous={action === "remove" || action === "replace"}
      onConfirm={isPossible ? confirm : undefined}
      onClose={onClose}
    >
      {isPossible && (
        <ol>
          {memberSteps(action, member, cluster).map((step) => (
            <li>
              <Prose text={step} />
            </li>
          ))}
        </ol>
      )}
      <Failure error={value?.obstacle === undefined ? error : new Error(`This is not possible: ${value.obstacle}.`)} />
    </Dialog>
  );
}

/**
 * The plan is the cluster's own dry run, and the action can be confirmed only while the plan for its input is shown.
 */
export function MoveDialog({ kind, cluster, onClose }: Props & { readonly kind: "reshard" | "rebalance" }) {
  const { node } = useSignedIn();
  const [shards, setShards] = useState(`${cluster.groups.filter(({ slots }) => slots.length > 0).length}`);
  const [rateMib, setRateMib] = useState("");
  const limit = rateMib === "" ? [] : ["RATE", `${Math.round(Number(rateMib) * 1024 * 1024)}`];
  const command = ["CLUSTER", kind, ...(kind === "reshard" ? [shards] : []), ...limit];
  const plan = useLoad(() => send(node, [...command, "DRYRUN"]), [shards, rateMib]);
  // The size of a new shard may arrive after the plan.
  const moves = plan.value === undefined ? undefined : movesIn(plan.value, cluster);
  const isPossible = !plan.isLoading && moves !== undefined && moves.length > 0;
  return (
    <Dialog
      title={kind === "reshard" ? "Change the number of shards" : "Even out the shards' size and load"}
      action="Move slots"
      onConfirm={isPossible ? async () => void (await send(node, command)) : undefined}
      onClose={onClose}
    >
      <div class="fields">
        {kind === "reshard" && (
          <label>
            Number of shards
            <input
              type="number"
              min={1}
              max={SLOT_COUNT}
              value={shards}
              onInput={(e) => setShards(e.currentTarget.value)}
            />
          </label>
        )}
        <label>
          Rate limit in MiB/s
          <input
            type="number"
            min={0.1}
            step="any"
            placeholder="default"
            value={rateMib}
            onInput={(e) => setRateMib(e.currentTarget.value)}
          />
        </label>
      </div>
      {moves && <Moves moves={moves} cluster={cluster} />}
      <Failure error={plan.error} />
    </Dialog>
  );
}

function Moves({ moves, cluster }: { readonly moves: readonly SlotMove[]; readonly cluster: ClusterView }) {
  if (moves.length === 0) return <p role="status">There is nothing to move.</p>;
  const known = new Set<number>(cluster.groups.map(({ group }) => group));
  const isMeasured = moves.every(({ bytes }) => bytes !== undefined);
  return (
    <>
      <p role="status">
        {counted(slotCount(moves), "slot")}
        {isMeasured && ` with about ${size(sum(moves.map(({ bytes }) => bytes)))}`} will move in the background. Clients
        are served meanwhile.
        {moves.length > MOVES_SHOWN_MAX && ` These are the first ${MOVES_SHOWN_MAX} of ${moves.length} ranges.`}
      </p>
      {cluster.splitWarning && (
        <p role="note">
          <strong>Warning:</strong> <Prose text={cluster.splitWarning.join(" ")} />
        </p>
      )}
      <Table label="Plan" minor={[4]} columns={["Slots", "From", "To", ">Size"]}>
        {moves.slice(0, MOVES_SHOWN_MAX).map((move) => (
          <tr>
            <td>{range(move)}</td>
            <td>Shard {move.source}</td>
            <td>
              Shard {move.destination} {!known.has(move.destination) && <span class="muted">(new)</span>}
            </td>
            <td class="number">{size(move.bytes)}</td>
          </tr>
        ))}
      </Table>
    </>
  );
}

export function CancelDialog({ onClose }: Pick<Props, "onClose">) {
  const { node } = useSignedIn();
  const confirm = async (): Promise<void> => void (await send(node, ["CLUSTER", "CANCEL-RESHARD"]));
  return (
    <Dialog title="Stop moving slots?" action="Stop moving" onConfirm={confirm} onClose={onClose}>
      <p>The slots that have moved stay in their new shards, and the others stay in their old ones.</p>
    </Dialog>
  );
}
