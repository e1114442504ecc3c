import { useMemo } from "preact/hooks";
import { spelledOut } from "../../model/bytes.ts";

/**
 * Shows escaped text. A line with a special space or an invisible character could be mistaken for another, so it is
 * underlined, and its tooltip has those characters as escapes.
 */
export function Marked({ text }: { readonly text: string }) {
  const lines = useMemo(() => (spelledOut(text) === text ? text : text.split(/(\n)/).map(markedLine)), [text]);
  return <>{lines}</>;
}

function markedLine(line: string) {
  const exact = spelledOut(line);
  if (exact === line) return line;
  return (
    <span class="marked" title={exact}>
      {line}
    </span>
  );
}
