import type { Command } from "commander";
import { EXIT } from "../../terminal/exit-codes.ts";
import { isObjectUrl } from "../../transfer/objects/index.ts";

/** A location such as `gs://bucket` is also a valid path, so a backup would stay on the host that it should outlive. */
export function refuseOtherUrl(command: Command, location: string): void {
  const scheme = /^[a-z][a-z\d+]+:(?=\/\/)/i.exec(location)?.[0];
  if (scheme === undefined || isObjectUrl(location)) return;
  command.error(
    `error: ${scheme}// is not supported. Only s3:// URLs name object storage (docs/run/object-storage.md). For a path on this host, begin with ./`,
    { exitCode: EXIT.error },
  );
}
