import { useState } from "preact/hooks";
import { addItemForm, describeFilter } from "../../model/bloom.ts";
import { preview, unescaped } from "../../model/bytes.ts";
import { useLoad } from "../common/hooks.ts";
import { Failure, Table } from "../common/parts.tsx";
import { Search } from "./search.tsx";
import type { ValueProps } from "./values.tsx";

export function BloomValue({ database, keyBytes, version, editor }: ValueProps) {
  const [item, setItem] = useState("");
  const [runs, setRuns] = useState(0);
  const info = useLoad(() => describeFilter(database, keyBytes), [version]);
  const check = useLoad(
    async () => (item === "" ? undefined : database.call(["BF.EXISTS", keyBytes, unescaped(item)])),
    [item, version, runs],
  );
  return (
    <>
      <div class="filters">
        <Search label="Check an item" onSearch={setItem} onRepeat={() => setRuns(runs + 1)} />
        {editor.offers.add && (
          <button type="button" onClick={() => editor.edit("New item", addItemForm(keyBytes))}>
            Add item
          </button>
        )}
      </div>
      <Failure error={info.error ?? check.error} />
      <p class="muted verdict" role="status">
        {check.isLoading || check.value === undefined
          ? "A Bloom filter cannot list its items."
          : [<code>{preview(unescaped(item))}</code>, check.value === 1 ? " was probably added." : " was never added."]}
      </p>
      {info.value && (
        <Table label="Filter" columns={["Property", "Value"]}>
          {info.value.map(([label, value]) => (
            <tr>
              <td class="muted narrow">{label}</td>
              <td>{value}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}
