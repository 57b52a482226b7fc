// Detects whether a folder is on a shared file system, where locks are unreliable, or on an in-memory one,
// which a reboot erases.

import { execFileSync } from "node:child_process";
import { realpathSync, statfsSync } from "node:fs";
import { isLinux, isMac } from "../platform.ts";

export type FileSystem =
  | { readonly kind: "disk" }
  | { readonly kind: "shared" | "memory"; readonly name: string };

/**
 * Shared file systems by their statfs(2) magic number. Locks or the WAL's shared memory do not work across
 * machines on these, so two masters could both believe that they own a file.
 */
const shared: ReadonlyMap<number, string> = new Map([
  [0x6969, "NFS"],
  [0x517b, "SMB"],
  [0xff534d42, "CIFS"],
  [0xfe534d42, "SMB2"],
  [0x65735546, "FUSE"],
  [0x01021997, "9P"],
  [0x00c36400, "Ceph"],
  [0x0bd00bd0, "Lustre"],
  [0x47504653, "GPFS"],
  [0x19830326, "BeeGFS"],
  [0x5346414f, "AFS"],
  [0x6b414653, "AFS"],
  [0x20030528, "OrangeFS"],
  [0x73757245, "Coda"],
  [0x564c, "NCP"],
  [0x01161970, "GFS2"],
  [0x7461636f, "OCFS2"],
  [0xaad7aaea, "PanFS"],
  [0xbacbacbc, "VMware shared folders"],
  [0x786f4256, "VirtualBox shared folders"],
]);

const inMemory: ReadonlyMap<number, string> = new Map([
  [0x01021994, "tmpfs"],
  [0x858458f6, "ramfs"],
]);

const overlay = 0x794c7630;
/** ext2 to ext4, XFS, Btrfs, ZFS, F2FS, bcachefs, tmpfs and overlayfs. */
const withInodes: ReadonlySet<number> = new Set([
  0xef53,
  0x58465342,
  0x9123683e,
  0x2fc12fc1,
  0xf2f52010,
  0xca451a4e,
  0x01021994,
  overlay,
]);
const mountMs = 2_000;

/** The folder must exist. */
export function fileSystemOf(folder: string): FileSystem {
  if (isLinux) return byNumber(statfsSync(folder).type);
  if (isMac) return byMounts(realpathSync(folder), mounts());
  return { kind: "disk" };
}

/** Returns the name of the folder's file system if its contents are lost at a reboot or with the container. */
export function volatileName(folder: string): string | undefined {
  if (!isLinux) return undefined;
  const type = statfsSync(folder).type >>> 0;
  return type === overlay ? "overlayfs" : inMemory.get(type);
}

/** Whether a file keeps its inode number across mounts. For FAT and others, Linux invents the numbers. */
export function keepsInodes(folder: string): boolean {
  return !isLinux || withInodes.has(statfsSync(folder).type >>> 0);
}

/** Classifies a Linux magic number, signed or unsigned. */
export function byNumber(type: number): FileSystem {
  const name = shared.get(type >>> 0);
  if (name !== undefined) return { kind: "shared", name };
  const memory = inMemory.get(type >>> 0);
  return memory === undefined ? { kind: "disk" } : { kind: "memory", name: memory };
}

/** "/dev/disk3s5 on /System/Volumes/Data (apfs, local, journaled)" */
const mountLine = /^.*? on (\/.*) \(([^()]+)\)$/;

/**
 * Classifies by the output of `mount` on macOS, where type numbers change between boots. Local disks have the
 * flag "local". FUSE mounts have it too, but they may be remote.
 */
export function byMounts(folder: string, printed: string): FileSystem {
  const found = printed
    .split("\n")
    .map((line) => mountLine.exec(line))
    .map((line) => ({ at: line?.[1] ?? "", words: line?.[2]?.split(", ") ?? [] }))
    .filter(({ at }) => at !== "" && `${folder}/`.startsWith(at === "/" ? at : `${at}/`))
    .toSorted((one, other) => other.at.length - one.at.length)[0];
  const [name = "", ...flags] = found?.words ?? [];
  if (!found || (flags.includes("local") && !/fuse/i.test(name))) return { kind: "disk" };
  return { kind: "shared", name };
}

function mounts(): string {
  try {
    return execFileSync("/sbin/mount", { encoding: "utf8", timeout: mountMs });
  } catch {
    return ""; // Assume a local disk.
  }
}
