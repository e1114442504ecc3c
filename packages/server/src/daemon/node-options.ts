import { type MemoryBudget, MIB, memoryBudget } from "../core/base/index.ts";
import type { NodeAddresses } from "../core/replication/cluster/index.ts";
import { defaultMemoryMib } from "./default-budget.ts";
import type { NodeOptions } from "./node-process.ts";
import { initialParameters, type SettingValues } from "./settings/index.ts";
import { tlsSettings } from "./tls.ts";

/** Converts settings to node options. The caller must have checked that the required settings are present. */
export function nodeOptions(values: SettingValues, supervised: boolean): NodeOptions {
  return {
    clusterFile: values.cluster,
    join: values.join?.[0],
    joinToken: values.joinToken,
    name: values.name as string,
    zone: values.zone,
    machine: values.machine,
    data: values.data as string,
    addresses: addressesFrom(values),
    listenHost: values.listen,
    seeds: values.seeds ?? [],
    budget: budgetFrom(values),
    defaultBudget: values.memoryMib === undefined ? { cacheMib: values.cacheMib } : undefined,
    grpc: {
      deadlineMs: values.grpcDeadlineMs,
      inflightMax: values.maxInflight,
      logRequests: values.logRequests,
    },
    tls: tlsSettings(values),
    users: { aclFile: values.aclFile, requirePass: values.requirePass },
    insecure: values.insecure === true,
    reportedRole: values.reportedRole,
    openSentinel: values.openSentinel,
    respPortMode: values.respPortMode,
    walRetentionBytes: values.walRetentionMib === undefined ? undefined : values.walRetentionMib * MIB,
    closeWhenCutOff: values.closeWhenCutOff,
    parameters: initialParameters(values),
    debugCommand: values.enableDebugCommand ?? "no",
    console: { mode: values.console ?? "protected", hosts: values.consoleHosts?.match(/[^\s,]+/g) ?? [] },
    stopWaitMs: (values.stopWaitSeconds ?? 0) * 1_000,
    logLevel: values.logLevel ?? "info",
    logFormat: values.logFormat,
    supervised,
  };
}

function budgetFrom({ memoryMib, cacheMib }: SettingValues): MemoryBudget {
  const totalMib = memoryMib ?? defaultMemoryMib(1, cacheMib);
  return memoryBudget(totalMib * MIB, cacheMib === undefined ? undefined : cacheMib * MIB);
}

/** Returns only the addresses that are set. The others come from the cluster file. */
function addressesFrom(values: SettingValues): Partial<NodeAddresses> {
  const { host, respPort, clusterPort, grpcPort, peerPort, httpPort } = values;
  return {
    ...(host !== undefined && { host }),
    ...(respPort !== undefined && { respPort }),
    ...(clusterPort !== undefined && { clusterPort }),
    ...(grpcPort !== undefined && { grpcPort }),
    ...(peerPort !== undefined && { peerPort }),
    ...(httpPort !== undefined && { httpPort }),
  };
}
