import { useEffect, useState } from "preact/hooks";
import { duration } from "../../model/format.ts";

/** Shows the time that is left of a TTL. `atMs` is on the browser's clock. */
export function Countdown({ atMs, prefix = "" }: { readonly atMs: number; readonly prefix?: string }) {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks((ticks) => ticks + 1), 1_000);
    return () => clearInterval(timer);
  }, []);
  const leftMs = atMs - Date.now();
  return <>{leftMs > 0 ? prefix + duration(leftMs) : "the TTL has run out"}</>;
}
