import { HOST } from "./redis/load.ts";

const SCRAPE_MS_MAX = 30_000;

/**
 * Scrapes nodes or proxies. The returned function sums a metric over all of them and over its labels, and throws if
 * none of them has that metric.
 */
export async function metricsAt(httpPorts: readonly number[]): Promise<(metric: string) => number> {
  const scrape = async (port: number): Promise<string> => {
    const response = await fetch(`http://${HOST}:${port}/metrics`, { signal: AbortSignal.timeout(SCRAPE_MS_MAX) });
    if (!response.ok) throw new Error(`${response.url} has answered with the status ${response.status}`);
    return response.text();
  };
  const text = (await Promise.all(httpPorts.map(scrape))).join("\n");
  return (metric) => {
    if (!text.includes(`# TYPE ${metric} `)) throw new Error(`there is no metric named ${metric}`);
    const samples = text.matchAll(new RegExp(`^${metric}(?:\\{.*\\})? (\\S+)$`, "gm"));
    return [...samples].reduce((sum, [, value]) => sum + Number(value), 0);
  };
}
