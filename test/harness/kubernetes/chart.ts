import { fileURLToPath } from "node:url";
import { parseAllDocuments } from "yaml";
import { run } from "../external-programs.ts";

export const CHART: string = fileURLToPath(new URL("../../../deploy/helm/sherd", import.meta.url));

/** The fields of a manifest that the tests read. */
export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec: {
    readonly endpoints: readonly [
      { readonly relabelings: readonly { readonly targetLabel: string; readonly replacement: string }[] },
    ];
    readonly selector: Readonly<Record<string, unknown>>;
    readonly ports: readonly { readonly port: number; readonly targetPort: string | number }[];
    readonly template: {
      readonly metadata: Readonly<Record<"labels" | "annotations", Readonly<Record<string, string>>>>;
      readonly spec: {
        readonly terminationGracePeriodSeconds?: number;
        readonly securityContext: object;
        readonly containers: readonly [
          {
            readonly command: readonly string[];
            readonly ports?: readonly { readonly name: string }[];
            readonly readinessProbe?: object;
          },
        ];
      };
    };
  };
}

export const CLUSTER_ID: string = "a".repeat(40);

/** A later value overrides an earlier one. */
export const settingsOf = (values: readonly string[]): string[] =>
  [`bootstrap.id=${CLUSTER_ID}`, ...values].flatMap((value) => ["--set", value]);

/** Renders the release `db` in the namespace `test`, without its hooks. Throws Helm's error. */
export const renderAll = (...values: readonly string[]): Promise<Manifest[]> =>
  renderWith("--no-hooks", ...settingsOf(values));

/** Renders that release with the given options of `helm template`. */
export async function renderWith(...options: readonly string[]): Promise<Manifest[]> {
  const { code, output } = await run("helm", ["template", "db", CHART, "--namespace", "test", ...options]);
  if (code !== 0) throw new Error(output);
  return parseAllDocuments(output).map((document) => document.toJS() as Manifest);
}

/** Returns the last manifest of each kind. */
export async function render(...values: readonly string[]): Promise<Record<string, Manifest>> {
  return Object.fromEntries((await renderAll(...values)).map((manifest) => [manifest.kind, manifest]));
}
