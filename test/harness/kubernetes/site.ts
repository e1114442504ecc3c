import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { TestContext } from "vitest";
import { type Run, run } from "../external-programs.ts";
import { eventually } from "../wait.ts";
import { LAB, lab, ROOT } from "./lab.ts";

const WRITER = fileURLToPath(new URL("writer-program.ts", import.meta.url));
const STEP_MS_MAX = 400_000;
/** Each look starts several programs. */
const POLL_MS = 1_000;
/** This allows for the restart of a pod that a quorum needs, but not for a quorum that stays lost. */
const GAP_MS_MAX = 45_000;
/** The default requests would not fit on the lab's hosts, which share one machine. */
const REQUESTS = { resources: { requests: { cpu: "10m", memory: "64Mi" } } };
const SMALL = { ...REQUESTS, proxy: REQUESTS };

const CERTIFICATES = `
issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=$1 -keyout $1.key -out $1.pem "\${@:2}"; }
leaf() { issue "$@" -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE; }
issue ca
leaf node -addext extendedKeyUsage=serverAuth,clientAuth \
  -addext "subjectAltName=DNS:db-sherd.prod.svc.cluster.local,DNS:*.db-sherd-nodes.prod.svc.cluster.local"
leaf client -addext extendedKeyUsage=clientAuth`;

/**
 * One test's namespace in the lab, and a working directory with certificates and a link to `deploy`. Commands are
 * written for the manual's namespace `prod`, which is replaced, and `k` and `h` stand for `kubectl` and `helm` there.
 */
export class Site {
  readonly #context: TestContext;
  readonly #directory = mkdtempSync(join(tmpdir(), "sherd-kube-"));
  readonly #namespace = `site-${this.#directory.slice(-6).toLowerCase()}`;

  private constructor(context: TestContext) {
    this.#context = context;
  }

  /** Every `helm install` of the site gets `values`. */
  static async create(context: TestContext, values: object = {}): Promise<Site> {
    const site = new Site(context);
    context.onTestFinished(() => site.#remove(), STEP_MS_MAX);
    symlinkSync(join(ROOT, "deploy"), join(site.#directory, "deploy"));
    writeFileSync(join(site.#directory, "site.json"), JSON.stringify({ ...SMALL, ...values }));
    await site.must(`kubectl create namespace ${site.#namespace}\n${CERTIFICATES}`);
    return site;
  }

  async #remove(): Promise<void> {
    if (this.#context.task.result?.state === "fail") {
      const { output } = await this.try(`k get pods,jobs,pvc; h history db
        k logs -l app.kubernetes.io/name=sherd --all-containers --prefix --tail 12 --ignore-errors`);
      console.error(output);
    }
    await this.must(`k delete statefulset,deployment,cronjob,job --all --cascade=orphan
      k delete pods --all --grace-period 1 --wait=false; kubectl delete namespace ${this.#namespace} --wait=false`);
    rmSync(this.#directory, { recursive: true });
  }

  try(script: string): Promise<Run> {
    const preamble = `helm() { if [ "$3" = install ]; then set -- "$@" --values site.json; fi; command helm "$@"; }
      k() { kubectl -n prod "$@"; }; h() { helm -n prod "$@"; }`;
    const text = `${preamble}\n${script}`.replaceAll(/\bprod\b/g, this.#namespace);
    return run(LAB, ["run", "bash", "-eo", "pipefail", "-c", text], { cwd: this.#directory, timeoutMs: STEP_MS_MAX });
  }

  async must(script: string): Promise<string> {
    const { code, output } = await this.try(script);
    if (code !== 0) throw new Error(`${script}\nended with ${code}:\n${output}`);
    return output;
  }

  /** Returns the output of a script that must fail. */
  async refused(script: string): Promise<string> {
    const { code, output } = await this.try(script);
    if (code === 0) throw new Error(`${script}\nhas succeeded:\n${output}`);
    return output;
  }

  /** Waits until the script succeeds with matching output. */
  until(script: string, pattern: RegExp): Promise<string> {
    return eventually(`${pattern} from ${script}`, STEP_MS_MAX / 2, async () => {
      await sleep(POLL_MS);
      const output = await this.must(script);
      if (!pattern.test(output)) throw new Error(output);
      return output;
    });
  }

  password(secret: string): Promise<string> {
    return this.must(`k get secret ${secret} -o jsonpath={.data.password} | base64 -d`);
  }

  async createClaims(...names: readonly string[]): Promise<void> {
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    for (const name of names) {
      const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name }, spec };
      await this.must(`echo '${JSON.stringify(claim)}' | k create -f -`);
    }
  }

  /** Kills a pod's node, and waits until it is ready again in the same pod. */
  async crash(pod: string): Promise<void> {
    const fields = "{.spec.nodeName} {.status.containerStatuses[0].containerID} {.metadata.uid}";
    const [host = "", id = "", uid] = (await this.must(`k get pod ${pod} -o jsonpath='${fields}'`)).split(" ");
    await lab("enter", host, "ctr", "-n", "k8s.io", "task", "kill", "-s", "KILL", id.replace("containerd://", ""));
    const state = `k get pod ${pod} -o jsonpath='${fields} {.status.containerStatuses[0].ready}'`;
    await this.until(state, new RegExp(` (?!${id})\\S+ ${uid} true$`));
  }

  #writerCommand(mode: string, password: string): string[] {
    return [process.execPath, WRITER, mode, `db-sherd.${this.#namespace}.svc.cluster.local`, password];
  }

  /** Runs `body` while a client writes through the Service. The client must never stall, and must lose no write. */
  async underWriter(secret: string, body: () => Promise<void>): Promise<void> {
    const password = await this.password(secret);
    const child = spawn(LAB, ["run", ...this.#writerCommand("write", password)], { cwd: this.#directory });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
    const closed = once(child, "close");
    try {
      await body();
    } finally {
      child.stdin.end();
      await closed;
    }
    const { expect } = this.#context;
    expect(child.exitCode, output).toBe(0);
    const { acknowledged, gapMsMax } = JSON.parse(output) as { acknowledged: number; gapMsMax: number };
    console.log(`${this.#context.task.name}: ${output}`);
    expect(acknowledged, output).toBeGreaterThan(0);
    expect(gapMsMax, output).toBeLessThan(GAP_MS_MAX);
    await this.verify(password);
  }

  /** Checks that the cluster has every write that it has acknowledged to any writer of this site. */
  async verify(password: string): Promise<void> {
    const output = await lab("run", "env", `--chdir=${this.#directory}`, ...this.#writerCommand("verify", password));
    this.#context.expect(JSON.parse(output)).toMatchObject({ lost: [] });
  }
}
