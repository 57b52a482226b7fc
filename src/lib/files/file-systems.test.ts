import { describe, expect, it } from "vitest";
import { byMounts, byNumber, fileSystemOf } from "./file-systems.ts";

describe("the file system of a folder on Linux", () => {
  it("may be a disk", () => {
    for (const type of [0xef53, 0x58465342, 0x9123683e]) {
      expect(byNumber(type)).toEqual({ kind: "disk" });
    }
  });

  it("may be shared by machines, however the number is signed", () => {
    expect(byNumber(0x6969)).toEqual({ kind: "shared", name: "NFS" });
    expect(byNumber(0xff534d42 | 0)).toEqual({ kind: "shared", name: "CIFS" });
    expect(byNumber(0x6b414653)).toEqual({ kind: "shared", name: "AFS" });
    expect(byNumber(0x20030528)).toEqual({ kind: "shared", name: "OrangeFS" });
  });

  it("may be in memory", () => {
    expect(byNumber(0x01021994)).toEqual({ kind: "memory", name: "tmpfs" });
    expect(byNumber(0x858458f6 | 0)).toEqual({ kind: "memory", name: "ramfs" });
  });

  it.skipIf(process.platform !== "linux")("is asked of the system (skipped elsewhere)", () => {
    expect(fileSystemOf("/proc").kind).toBe("disk");
  });
});

describe("the file system of a folder on macOS", () => {
  const printed = `/dev/disk3s1s1 on / (apfs, sealed, local, read-only, journaled)
devfs on /dev (devfs, local, nobrowse)
/dev/disk3s5 on /System/Volumes/Data (apfs, local, journaled, nobrowse)
map auto_home on /System/Volumes/Data/home (autofs, automounted, nobrowse)
files.example.com:/export/home on /Volumes/home (nfs, nodev, nosuid, mounted by ada)
//ada@files.example.com/team on /Volumes/team (old) (smbfs, nodev, nosuid, mounted by ada)
bucket on /Volumes/bucket (macfuse, local, synchronous)
/dev/disk5s1 on /Volumes/home/disk (apfs, local)
`;

  it("is that of the innermost mount above it", () => {
    for (const folder of ["/", "/Library/Skein", "/Volumes/homely", "/Volumes/home/disk/a"]) {
      expect(byMounts(folder, printed)).toEqual({ kind: "disk" });
    }
    expect(byMounts("/Volumes/home", printed)).toEqual({ kind: "shared", name: "nfs" });
    expect(byMounts("/Volumes/home/ada", printed)).toEqual({ kind: "shared", name: "nfs" });
    expect(byMounts("/Volumes/team (old)/x", printed)).toEqual({ kind: "shared", name: "smbfs" });
    expect(byMounts("/Volumes/bucket", printed)).toEqual({ kind: "shared", name: "macfuse" });
  });

  it("counts as a disk where nothing is told", () => {
    expect(byMounts("/Library/Skein", "")).toEqual({ kind: "disk" });
  });
});
