import type { ProcessCluster } from "@sherd/testkit";

/** The other reasons cover commands that need the coordinator even with one shard, such as FT.CREATE. */
const NEEDLESS_REASONS = ["script", "joined", "pipeline", "escalated"];

/** Describes the requests that the running nodes of a cluster with one shard have sent to the coordinator needlessly. */
export async function needlessCoordination(cluster: ProcessCluster): Promise<string[]> {
  const faults: string[] = [];
  for (const { name, host, httpPort } of cluster.file.nodes) {
    if (!cluster.isRunning(name)) continue;
    const metrics = await (await fetch(`http://${host}:${httpPort}/metrics`)).text();
    for (const reason of NEEDLESS_REASONS) {
      const sample = `sherd_coordinator_sent_requests_total{reason="${reason}"} `;
      const line = metrics.split("\n").find((one) => one.startsWith(sample));
      if (line === undefined) throw new Error(`${name} does not report ${sample}`);
      if (Number(line.slice(sample.length)) > 0)
        faults.push(`${name} has used the coordinator with one shard: ${line}`);
    }
  }
  return faults;
}
