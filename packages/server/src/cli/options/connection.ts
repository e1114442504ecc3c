/** The options that name a cluster. Only `resolveCluster` interprets them. */
import { type Command, Option } from "commander";
import { URL_VARIABLE } from "../../daemon/client-variables.ts";
import { GRPC_PORT_DEFAULT, HOST_DEFAULT, HTTP_PORT_DEFAULT, RESP_PORT_DEFAULT } from "../../remote/address.ts";
import { addCredentialOptions, type CredentialOptions, connectionOption } from "./credentials.ts";
import { parsePort } from "./options.ts";
import { addTlsOptions, type TlsOptions } from "./tls-options.ts";

/** Commander gets no defaults for the address, because a default would look like a flag and override SHERD_URL. */
export interface ConnectionOptions extends TlsOptions, CredentialOptions {
  readonly url?: string;
  readonly host?: string;
  readonly port?: number;
  readonly httpPort?: number;
  readonly protocol?: "resp" | "grpc";
}

const URL_HELP = `one or more nodes, such as db1:6379 or sherds://user@db1,db2,db3 (default: ${URL_VARIABLE}, unless a host or port is given)`;
const NO_PORT_OPTION = `error: this command has no option '--port'. Pass the node's HTTP port (${HTTP_PORT_DEFAULT} by default) as --http-port.`;

/** `ports` says which port goes with `--host`. `--url` is the same for all commands. */
export function addConnectionOptions(command: Command, ports: "resp" | "http" | "resp-or-grpc"): Command {
  const addPort = (flag: string, help: string): Command =>
    command.addOption(connectionOption(`${flag} <number>`, help).argParser(parsePort));
  // Commander must not parse the URL, because its error would repeat the password.
  command.addOption(connectionOption("url <url>", URL_HELP).conflicts(["host", "port", "httpPort"]));
  command.addOption(connectionOption("host <name>", `host of any node, instead of --url (default: ${HOST_DEFAULT})`));
  if (ports === "resp") addPort("port", `RESP port of that node (default: ${RESP_PORT_DEFAULT})`);
  else if (ports === "http") {
    addPort("http-port", `HTTP port of that node (default: ${HTTP_PORT_DEFAULT})`);
    // Other subcommands have --port. Without this hidden option, commander would suggest --cert or --host for it.
    command.addOption(new Option("--port [number]").hideHelp()).on("option:port", () => command.error(NO_PORT_OPTION));
  } else {
    addPort("port", `port of that node (default: ${RESP_PORT_DEFAULT} for resp, ${GRPC_PORT_DEFAULT} for grpc)`);
    command.addOption(
      connectionOption("protocol <name>", "protocol to connect with").choices(["resp", "grpc"]).default("resp"),
    );
  }
  return addTlsOptions(addCredentialOptions(command));
}
