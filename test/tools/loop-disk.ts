/**
 * An ext4 disk on a loop device that can simulate a power failure. As on a real disk, only fsynced data is
 * certain to survive. Mounting requires root, so check `mayPlugIn` first.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../processes/tools.ts";
import { skipBecause } from "./skips.ts";

/** EXT4_IOC_SHUTDOWN with NOLOGFLUSH stops all writes, including those to the file system's own log. */
const shutDown =
  'open(F, "+<", $ARGV[0]) or die; my $how = pack("L", 2); ioctl(F, 0x8004587d, $how) or die $!';

export class LoopDisk implements AsyncDisposable {
  /** The mount point. */
  readonly path: string;
  readonly #image: string;

  private constructor(path: string) {
    this.path = path;
    this.#image = `${path}.img`;
  }

  static make(mib: number): LoopDisk {
    const disk = new LoopDisk(mkdtempSync(join(tmpdir(), "skein-loop-")));
    execFileSync("truncate", ["--size", `${mib}M`, disk.#image]);
    execFileSync("mkfs.ext4", ["-q", disk.#image]);
    disk.mount();
    return disk;
  }

  mount(...options: readonly string[]): void {
    const all = ["loop", ...options].join(",");
    execFileSync("mount", ["-o", all, this.#image, this.path], { stdio: "pipe" });
  }

  /**
   * Cuts the power, which may lose any data that was not fsynced. Kill the disk's users first, because Linux
   * sometimes reports success for an fsync that the cut interrupted.
   */
  async losePower(): Promise<void> {
    const file = join(this.path, ".power");
    writeFileSync(file, "");
    execFileSync("perl", ["-e", shutDown, file], { stdio: "pipe" });
    await this.unplug();
  }

  /** Makes the file system read-only under its users, as ext4 does after a disk error. */
  abort(): void {
    execFileSync("mount", ["-o", "remount,abort", this.path], { stdio: "pipe" });
  }

  /** Unmounts the disk, and waits until the kernel has forgotten its file system. */
  async unplug(): Promise<void> {
    await this.unmount();
    // A powered-off machine releases its mounts a moment later. Until then, a new mount would reuse the dead
    // file system.
    await until(() => execFileSync("losetup", ["-j", this.#image]).length === 0, 180_000);
  }

  /** Unmounts the disk, and retries while it is busy. */
  async unmount(): Promise<void> {
    await until(() => {
      try {
        execFileSync("umount", [this.path], { stdio: "pipe" });
        return true;
      } catch (error) {
        return String(error).includes("not mounted");
      }
    }, 10_000);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.unmount();
    rmSync(this.path, { recursive: true, force: true });
    rmSync(this.#image, { force: true });
  }
}

/** Whether loop disks work here. */
export const mayPlugIn: boolean = await (async () => {
  try {
    await using disk = LoopDisk.make(16);
    return disk.path !== "";
  } catch (error) {
    return skipBecause(`disks need root, loop devices, mkfs.ext4 and perl (${String(error)})`);
  }
})();
