// A build: it tests a commit on each version of Node, and publishes it if all of them pass.
import { defineCommand, defineTask, type StoredFile } from "skein";

export interface Commit {
  id: string;
  /** A shell script. A real server would check the commit out, and run `npm test`. */
  test: string;
}

export const versions = ["20", "22", "24"];

/** One cell of the matrix. Only a worker with the label of this version gets it. */
function cell({ test }: Commit, node: string) {
  return defineCommand({
    name: `test-node-${node}`,
    argv: ["sh", "-c", test],
    env: { NODE: node },
    needs: { labels: { required: { node } } },
    timeouts: { run: "30m" },
  });
}

/** If the registry is down, this step waits for `skein task retry`. The tests do not run again. */
const publish = defineTask({
  name: "publish",
  retry: { attempts: 3 },
  onFailure: "hold",
  run: (release: { id: string; reports: StoredFile[] }, ctx) => ctx.skein.keep("release", release),
});

/** The build sleeps while its children run, so it takes no processor from them. */
export const build = defineTask({
  name: "build",
  run: async (commit: Commit, { skein }) => {
    const cells = await Promise.all(
      versions.map(async (node) => {
        const child = await skein.submit(cell(commit, node), null);
        // Unlike `result`, `outcome` does not throw, so one failed cell does not stop the others.
        const outcome = await child.outcome();
        const passed = outcome.state === "succeeded";
        const reports = passed ? Object.values(outcome.value.outputs) : [];
        return { node, passed, job: child.id, reports };
      }),
    );
    const published = cells.every(({ passed }) => passed);
    const reports = cells.flatMap((one) => one.reports);
    if (published) await skein.run(publish, { id: commit.id, reports });
    return { published, cells };
  },
});
