/** Tests the lock strategies of other platforms, with their address limits, on Linux sockets. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { lockDirectory, lockHolder } from "./lock.ts";
import { BSD_ADDRESS_BYTES_MAX, type LockSockets, namedPipes, socketsByLink } from "./lock-sockets.ts";

/** A directory whose path has `bytes` bytes, or some more if the temporary directory is longer. */
function directoryOf(bytes: number): string {
  const parent = mkdtempSync(join(tmpdir(), "sherd-lock-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  // Two bytes for each character: the limit counts bytes.
  const directory = join(parent, "é".repeat(Math.max(1, Math.floor((bytes - parent.length) / 2))));
  mkdirSync(directory);
  return directory;
}

/** Records every address that is listened on or connected to. */
function recording(sockets: LockSockets, addresses: string[]): LockSockets {
  const noted =
    <T>(use: (address: string) => T) =>
    (address: string): T => {
      addresses.push(address);
      return use(address);
    };
  return {
    ...sockets,
    withAddress: (place, name, use) => sockets.withAddress(place, name, noted(use)),
    announce: (place, name, listen) => sockets.announce(place, name, noted(listen)),
  };
}

const macOs = socketsByLink(BSD_ADDRESS_BYTES_MAX);
// Like named pipes, the abstract sockets of Linux have no file and vanish when they are closed.
const windows = namedPipes("\0sherd-test-");

describe.skipIf(process.platform !== "linux")("the lock on other platforms", () => {
  describe.each([
    ["macOS", macOs],
    ["Windows", windows],
  ])("as on %s", (_, platform) => {
    test.each([40, 80, 250])("a path of %i bytes has one holder at a time", async (bytes) => {
      const directory = directoryOf(bytes);
      const addresses: string[] = [];
      const sockets = recording(platform, addresses);
      const lock = await lockDirectory(directory, sockets);
      await expect(lockDirectory(directory, sockets)).rejects.toThrow(`Process ${process.pid} uses ${directory}.`);
      expect(await lockHolder(directory, sockets)).toBe(process.pid);
      await lock.release();
      expect(await lockHolder(directory, sockets)).toBeUndefined();
      expect(readdirSync(join(directory, "lock"))).toEqual([]);
      expect(addresses.filter((address) => Buffer.byteLength(address) > BSD_ADDRESS_BYTES_MAX)).toEqual([]);
      const links = addresses.filter((address) => address.startsWith("/") && !address.startsWith(directory));
      expect(links.filter((address) => existsSync(dirname(dirname(address))))).toEqual([]);
    });

    test("the entry of a dead process is deleted", async () => {
      const directory = directoryOf(250);
      mkdirSync(join(directory, "lock"));
      writeFileSync(join(directory, "lock", "1-0123456789abcdef.sock"), "");
      const lock = await lockDirectory(directory, platform);
      expect(readdirSync(join(directory, "lock"))).toEqual([expect.stringMatching(`^${process.pid}-`)]);
      await lock.release();
    });
  });

  test("a socket that was bound through a link is the file that other processes look for", async () => {
    const directory = directoryOf(250);
    const lock = await lockDirectory(directory, macOs);
    await expect(lockDirectory(directory)).rejects.toThrow("SHERD_DATA_IN_USE");
    await lock.release();
  });
});
