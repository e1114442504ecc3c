import { mkdtempSync, renameSync, rmdirSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

/** An opened lock directory. */
export interface LockDirectory {
  readonly directory: string;
  /** The directory's file descriptor. Undefined on platforms that do not need it. */
  readonly descriptor: number | undefined;
}

/** The platform-specific mapping from an entry of the lock directory to its socket. */
export interface LockSockets {
  /** True if the directory must stay open while the sockets are in use. */
  readonly needsDescriptor: boolean;
  /** Calls `use` with the socket address of the entry `name`. The address is valid until `use` resolves. */
  withAddress<T>(place: LockDirectory, name: string, use: (address: string) => Promise<T>): Promise<T>;
  /**
   * Calls `listen`, and then creates the entry `name`. Because of this order, an entry whose socket refuses connections
   * is permanently dead.
   */
  announce(place: LockDirectory, name: string, listen: (address: string) => Promise<void>): Promise<void>;
}

/** Unix domain sockets, which are files in the lock directory. */
function socketFiles(needsDescriptor: boolean, withAddress: LockSockets["withAddress"]): LockSockets {
  return {
    needsDescriptor,
    withAddress,
    async announce(place, name, listen) {
      const unseen = `${name}.new`;
      await withAddress(place, unseen, listen);
      renameSync(join(place.directory, unseen), join(place.directory, name));
    },
  };
}

/** Linux: a path through the directory's descriptor stays short, however long the directory's own path is. */
const socketsByDescriptor: LockSockets = socketFiles(true, ({ descriptor }, name, use) =>
  use(`/proc/self/fd/${descriptor}/${name}`),
);

/**
 * Other Unix systems. libuv truncates or rejects an address of more than `addressBytesMax`, so a longer path is reached
 * through a short symbolic link, which exists only during the call.
 */
export const socketsByLink = (addressBytesMax: number): LockSockets =>
  socketFiles(false, async ({ directory }, name, use) => {
    const path = join(directory, name);
    if (Buffer.byteLength(path) <= addressBytesMax) return use(path);
    // TMPDIR is not used, because it may be long itself. Only this user can modify the new directory.
    const parent = mkdtempSync("/tmp/sherd-");
    const link = join(parent, "l");
    try {
      symlinkSync(resolve(directory), link);
      try {
        return await use(join(link, name));
      } finally {
        unlinkSync(link);
      }
    } finally {
      rmdirSync(parent);
    }
  });

/**
 * Windows: named pipes, which are outside the file system and vanish with their process. The entry is an empty file.
 */
export const namedPipes = (prefix: string): LockSockets => ({
  needsDescriptor: false,
  withAddress: (_, name, use) => use(prefix + name),
  async announce({ directory }, name, listen) {
    await listen(prefix + name);
    writeFileSync(join(directory, name), "");
  },
});

/** `sun_path` has 104 bytes on macOS and the BSDs, and the last one is the terminator. */
export const BSD_ADDRESS_BYTES_MAX = 103;

function socketsOf(platform: NodeJS.Platform): LockSockets {
  if (platform === "linux") return socketsByDescriptor;
  return platform === "win32" ? namedPipes("\\\\.\\pipe\\sherd-") : socketsByLink(BSD_ADDRESS_BYTES_MAX);
}

export const platformSockets: LockSockets = socketsOf(process.platform);
