/** The process of `sherd proxy`: its log, signals, exit codes and reports to a supervisor. */
import { SherdError } from "../../core/base/index.ts";
import type { Env } from "../../core/env/index.ts";
import { inheritedSockets } from "../../front/proxy/index.ts";
import { limitYoungGeneration } from "../../platform/young-generation.ts";
import { exitCodeOf } from "../exit-code.ts";
import { HEARTBEAT_MS } from "../limits.ts";
import type { LogFormat } from "../node-log.ts";
import type { NodeMessage } from "../node-process.ts";
import { checkVariables } from "../settings/check-variables.ts";
import { printError, textOf } from "../stderr.ts";
import { onStopSignals, terminalSignals } from "../stop-signals.ts";
import { EXIT_CLEAN, EXIT_FAILED } from "../supervision.ts";
import { withTimeout } from "../timeout.ts";
import { RunningProxy } from "./compose.ts";
import { type ConfigContext, proxyConfigOf } from "./config.ts";
import { LISTEN_ADDRESSES_MAX, READY_WAIT_MS, YOUNG_GENERATION_MIB } from "./limits.ts";
import { logFrom, logLine, type ProxyLogLine } from "./log.ts";
import { checkProxySettings, type ProxySettings } from "./settings.ts";

export interface ProxyProcessOptions extends Omit<ConfigContext, "warn" | "inherited"> {
  readonly logFormat: LogFormat;
  /** True if a supervisor has started the proxy. It then reports over IPC, and stops when the IPC channel closes. */
  readonly supervised: boolean;
  /** Returns the settings that apply where none is given. */
  readonly defaults?: (() => Promise<ProxySettings>) | undefined;
}

/** Runs a proxy until it is told to stop, and then exits the process with a code from `supervision.ts`. */
export async function runProxy(given: object, options: ProxyProcessOptions): Promise<void> {
  limitYoungGeneration(YOUNG_GENERATION_MIB * 1024 * 1024);
  const write = (line: ProxyLogLine): void => {
    const json = JSON.stringify(line);
    printError(options.logFormat === "json" ? json : textOf(json, "proxy"));
  };
  const fatal = (error: unknown): never => {
    const isCoded = error instanceof SherdError;
    const text = isCoded ? error.message : error instanceof Error ? (error.stack ?? error.message) : String(error);
    if (options.logFormat === "json") write(logLine("fatal", text, isCoded ? { code: error.code } : {}));
    else printError(text);
    return process.exit(exitCodeOf(error));
  };
  process.on("uncaughtException", fatal).on("unhandledRejection", fatal);
  try {
    await checkVariables(process.env);
    const set = Object.entries(given).filter(([, value]) => value !== undefined);
    const settings = checkProxySettings({ ...(await options.defaults?.()), ...Object.fromEntries(set) }, options.label);
    const log = logFrom(settings.logLevel ?? "info", write);
    const warn = (text: string): void => log("warn", text);
    const inherited = inheritedSockets(process.env, LISTEN_ADDRESSES_MAX, warn);
    const config = await proxyConfigOf(settings, { ...options, warn, inherited });
    const starting = RunningProxy.start(config, log);
    const usesTls = (config.tls ?? config.site.tls ?? config.standby?.tls) !== undefined;
    handleSignals(starting, log, { usesTls, supervised: options.supervised });
    const proxy = await starting;
    if (options.supervised) await reportStart(proxy);
    await proxy.ready;
  } catch (error) {
    fatal(error);
  }
}

function handleSignals(
  starting: Promise<RunningProxy>,
  log: Env["log"],
  { usesTls, supervised }: { readonly usesTls: boolean; readonly supervised: boolean },
): void {
  let isStopping = false;
  const stop = async (why: string): Promise<void> => {
    if (isStopping) return;
    isStopping = true;
    log("info", `stopping because of ${why}`);
    const isDrained = await (await starting).stop();
    log("info", "stopped");
    process.exit(isDrained ? EXIT_CLEAN : EXIT_FAILED);
  };
  const stopNow = (signal: NodeJS.Signals): void => {
    log("warn", `stopped immediately by a second ${signal}; the outcome of commands in flight is unknown`);
    process.exit(EXIT_FAILED);
  };
  if (usesTls) {
    process.on("SIGHUP", () => {
      log("info", "SIGHUP: reloading the certificates");
      void starting.then((proxy) => proxy.reloadCertificates());
    });
  }
  // A terminal sends these to its whole process group. Only the supervisor acts on them, if there is one.
  const fromTerminal: NodeJS.Signals[] = usesTls ? ["SIGINT"] : terminalSignals();
  onStopSignals(
    process,
    supervised ? ["SIGTERM"] : ["SIGTERM", ...fromTerminal],
    (signal) => void stop(signal),
    stopNow,
  );
  if (!supervised) return;
  for (const signal of fromTerminal)
    process.on(signal, () => log("debug", `ignoring ${signal}, which the launcher handles`));
  process.on("message", () => void stop("a request from the launcher"));
  process.on("disconnect", () => void stop("the launcher's exit"));
  if (!process.connected) void stop("the launcher's exit");
  setInterval(() => send({ kind: "heartbeat" }), HEARTBEAT_MS);
}

/** A failed send means that the launcher is gone, which the `disconnect` handler deals with. */
const send = (message: NodeMessage): void => void process.send?.(message, undefined, {}, () => {});

async function reportStart(proxy: RunningProxy): Promise<void> {
  send({ kind: "listening" });
  if ((await withTimeout(READY_WAIT_MS, proxy.ready)) === "late")
    send({ kind: "waiting", text: `The proxy is not ready: ${proxy.problem ?? "it is starting"}` });
  await proxy.ready;
  send({ kind: "ready", warnings: [] });
}
