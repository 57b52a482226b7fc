/** Converts the segments of a video with Skein and with GNU parallel, and checks that the files are equal. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Row } from "../rows.ts";
import { cores, installLine, ratioOf, startWorld, type World } from "./world.ts";

const options = "-nostdin -v error -threads 1 -i {} -s 640x360 -filter_threads 1 -threads 1";

export async function segments(rounds: number, count: number): Promise<Row[]> {
  await using world = await startWorld();
  const { type, dir } = world;
  await type(installLine("ffmpeg"));
  await type("skein run --conda ffmpeg -- true");
  await type(
    "tools/bin/ffmpeg -v error -f lavfi -i testsrc2=s=1280x720:d=3 -preset veryfast clip.mp4",
  );
  await using ssh = await openSsh(world);
  const map = `skein map --conda ffmpeg --input 'segs/*.mp4' --out small --cache -- ffmpeg ${options} {out}/{/}`;
  const parallel = (more: string) =>
    `PARALLEL_HOME=$PWD parallel -j${cores} ${more} ${dir}/tools/bin/ffmpeg ${options} {.}.small.mp4 ::: segs/*.mp4`;

  let round = 0;
  // New bytes for each run of Skein, so that it must send and compute all of them.
  const newSegments = () =>
    type(`rm -rf small; mkdir -p segs; for n in $(seq ${count}); do
      tools/bin/ffmpeg -y -v error -i clip.mp4 -c copy -metadata title=${round++}.$n segs/$n.mp4; done`);
  const bySkein = async () => {
    await newSegments();
    const first = await type(map);
    // The second run must download its files too.
    await type("mv small first");
    const again = await type(map);
    await type("diff -r first small; rm -r first");
    if (!again.stderr.includes(`${count} reused`)) throw new Error(again.stderr);
    return [first.seconds, again.seconds] as const;
  };
  const timeOf = async (line: string) => {
    const { seconds } = await type(line);
    await type(`for n in $(seq ${count}); do cmp small/$n.mp4 segs/$n.small.mp4; done`);
    await type("rm segs/*.small.mp4");
    return seconds;
  };
  const remote = `--ssh '${ssh.line}' -S ${cores}/far --wd ${dir}/far --trc {.}.small.mp4`;
  const byParallel = async () =>
    [await timeOf(parallel(remote)), await timeOf(parallel(""))] as const;

  // Skein always goes first, so that parallel can check each of its runs.
  const pairs = [];
  while (pairs.length < rounds) pairs.push([await bySkein(), await byParallel()] as const);
  return [
    {
      what: `${count} segments, sent and returned ÷ GNU parallel with --trc`,
      goal: { atMost: 1 },
      ...ratioOf(pairs.map(([[first], [sent]]) => [first, sent])),
    },
    {
      what: "the same ÷ GNU parallel without file transfer",
      ...ratioOf(pairs.map(([[first], [, local]]) => [first, local])),
    },
    {
      what: "a cached second run ÷ the first",
      goal: { atMost: 0.1 },
      ...ratioOf(pairs.map(([[first, again]]) => [again, first])),
    },
  ];
}

/** Opens one connection that all of parallel's calls share. The server is a child of the client, and has no port. */
async function openSsh({ type, dir }: World): Promise<AsyncDisposable & { line: string }> {
  mkdirSync(join(dir, "far"));
  await type(`ssh-keygen -q -t ed25519 -N '' -f key; echo "far $(< key.pub)" > hosts`);
  const server = [
    `HostKey ${dir}/key`,
    `AuthorizedKeysFile ${dir}/key.pub`,
    "StrictModes no",
    `MaxSessions ${10 * cores}`,
    `SetEnv HOME=${dir}/far`,
  ];
  const client = [
    `ProxyCommand /usr/sbin/sshd -i -e -f ${dir}/sshd_config`,
    `IdentityFile ${dir}/key`,
    `UserKnownHostsFile ${dir}/hosts`,
    `ControlPath ${dir}/control`,
    "BatchMode yes",
  ];
  writeFileSync(join(dir, "sshd_config"), server.join("\n"));
  writeFileSync(join(dir, "ssh_config"), client.join("\n"));
  const line = `ssh -F ${dir}/ssh_config`;
  await type(`${line} -MNf far &> ssh.log || { cat ssh.log >&2; exit 1; }`);
  return { line, [Symbol.asyncDispose]: async () => void (await type(`${line} -O exit far`)) };
}
