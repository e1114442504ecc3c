import type { ClusterView } from "../../model/api.ts";
import { counted, duration, size } from "../../model/format.ts";
import { Badge, Card, Table } from "../common/parts.tsx";

type Copy = ClusterView["copies"][number];

const TONES = { waiting: "notice", copying: "good", interrupted: "warning", "catching-up": "good" } as const;
const COLUMNS = ["Copy of", "From", "To", "State", "Progress", ">Rate", ">Time left"];

export function Copies({ copies }: Pick<ClusterView, "copies">) {
  if (copies.length === 0) return null;
  const limit = copies[0]?.bytesPerSecondMax;
  return (
    <Card title="Copies" note={limit !== undefined && `replica-copy-rate is ${size(limit)}/s`}>
      <Table label="Copies" minor={[2, 6]} columns={COLUMNS}>
        {copies.map((copy) => (
          <tr key={`${copy.group} ${copy.to}`}>
            <th scope="row">{copy.name}</th>
            <td>{copy.from}</td>
            <td>{copy.to}</td>
            <td>
              <Badge tone={TONES[copy.phase]}>{copy.phase.replace("-", " ")}</Badge>
            </td>
            <td>
              <Progress copy={copy} /> <span class="muted">{copy.reason}</span>
            </td>
            <td class="number">
              {size(copy.bytesPerSecond)}
              {copy.bytesPerSecond !== undefined && "/s"}
            </td>
            <td class="number">{duration(copy.remainingMs)}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Progress({ copy: { bytes, totalBytes, entriesLeft } }: { readonly copy: Copy }) {
  if (entriesLeft !== undefined) return <span>{counted(entriesLeft, "entry", "entries")} behind</span>;
  if (totalBytes === undefined) return null;
  return (
    <div class="progress">
      <progress max={totalBytes} value={bytes} aria-label="Bytes that have been copied" />
      {size(bytes)} of about {size(totalBytes)}
    </div>
  );
}
