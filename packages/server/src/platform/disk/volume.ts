/** ext4 puts the first into the root of a volume, where only root may read it. NetApp and ZFS show the others. */
const VOLUME_ENTRIES: ReadonlySet<string> = new Set(["lost+found", ".snapshot", ".zfs"]);

/** Returns true for a directory entry that the file system has created. It must not be counted, entered or removed. */
export const belongsToVolume = (name: string): boolean => VOLUME_ENTRIES.has(name);
