import { fileURLToPath } from "node:url";
import { parseAllDocuments } from "yaml";
import { run } from "../external-programs.ts";

export const CHART: string = fileURLToPath(new URL("../../../deploy/helm/sherd", import.meta.url));

/** The fields of a container that the tests read. */
export interface Container {
  readonly command: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly fieldRef?: { readonly fieldPath: string };
      readonly secretKeyRef?: { readonly name: string; readonly key: string };
    };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

interface Probe {
  readonly exec?: { readonly command: readonly string[] };
  readonly httpGet?: { readonly path: string; readonly port: string; readonly scheme: "HTTP" | "HTTPS" };
}

export interface PodSpec {
  readonly terminationGracePeriodSeconds?: number;
  readonly containers: readonly [Container];
  readonly volumes: readonly {
    readonly name: string;
    readonly configMap?: { readonly name: string };
    readonly secret?: { readonly secretName: string; readonly items?: readonly { readonly key: string }[] };
    readonly persistentVolumeClaim?: { readonly claimName: string };
  }[];
}

export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec: {
    readonly serviceName: string;
    readonly endpoints: readonly [
      { readonly relabelings: readonly { readonly targetLabel: string; readonly replacement: string }[] },
    ];
    readonly template: { readonly spec: PodSpec };
    readonly jobTemplate: { readonly spec: { readonly template: { readonly spec: PodSpec } } };
  };
}

export const CLUSTER_ID: string = "a".repeat(40);

/** A later value overrides an earlier one. */
export const settingsOf = (values: readonly string[]): string[] =>
  [`bootstrap.id=${CLUSTER_ID}`, ...values].flatMap((value) => ["--set", value]);

/** Renders the release `db` in the namespace `test`, and returns the last manifest of each kind. Throws Helm's error. */
export async function render(...values: readonly string[]): Promise<Record<string, Manifest>> {
  const { code, output } = await run("helm", ["template", "db", CHART, "--namespace", "test", ...settingsOf(values)]);
  if (code !== 0) throw new Error(output);
  const manifests = parseAllDocuments(output).map((document) => document.toJS() as Manifest);
  return Object.fromEntries(manifests.map((manifest) => [manifest.kind, manifest]));
}
