/**
 * A disk of its own for a data directory: ext4 in a file, which can lose its power. Then only what was fsynced is
 * certain to be there, as on a real disk. Only root may mount one: `mayPlugIn` says whether that works here.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../processes/tools.ts";

/** EXT4_IOC_SHUTDOWN with NOLOGFLUSH: nothing is written any more, not even the file system's own log. */
const shutDown =
  'open(F, "+<", $ARGV[0]) or die; my $how = pack("L", 2); ioctl(F, 0x8004587d, $how) or die $!';

export class LoopDisk implements AsyncDisposable {
  /** Where it is mounted. */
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
   * Whatever was not fsynced may be lost. Its processes must have ended: Linux now and then tells one that lives on that
   * an fsync worked which the cut had overtaken.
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
    // The mounts of a machine that was switched off go a moment later. Until then a new mount gets the dead file system again.
    await until(() => execFileSync("losetup", ["-j", this.#image]).length === 0, 180_000);
  }

  /** Waits for whoever still lets go of it. */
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

/** With CI=true it must work: a run without these tests would look like one that passed them. */
export const mayPlugIn: boolean = await (async () => {
  try {
    await using disk = LoopDisk.make(16);
    return disk.path !== "";
  } catch (error) {
    if (process.env["CI"] !== "true") return false;
    throw new Error("disks for tests need root, loop devices, mkfs.ext4 and perl", {
      cause: error,
    });
  }
})();
