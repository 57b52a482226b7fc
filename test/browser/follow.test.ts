// A page in Chromium follows a tenant's jobs through `worker.jobs`, while the only master is killed and restarted.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";

import { createWorker, defineTask } from "skein/worker";
import { expect, onTestFinished, test } from "vitest";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { chromiumFound, launchBrowser } from "./dashboard.fixture.ts";

const html = `<pre></pre><script>
  const jobs = new Map();
  new EventSource("/events").onmessage = ({ data }) => {
    const change = JSON.parse(data);
    if (change.kind === "job") jobs.set(change.job.jobId, change.job);
    if (change.kind === "deleted") jobs.delete(change.jobId);
    if (change.kind === "reset") jobs.clear();
    const nameOf = ({ id, task, parent }) => id ?? task + " of " + jobs.get(parent)?.id;
    const lines = [...jobs.values()].map((job) => [nameOf(job), job.state, job.progress?.percent].join(" ").trim());
    document.querySelector("pre").textContent = lines.sort().join(", ");
  };
</script>`;

test.skipIf(!chromiumFound)(
  "a page shows its tenant's jobs through the death of the master (needs Chromium)",
  async () => {
    await using cluster = await ProcessCluster.start({ masters: 1, workers: 0 });
    const converted = Promise.withResolvers<void>();
    const convert = defineTask({
      name: "convert",
      async run(_: null, ctx) {
        ctx.progress(40);
        await converted.promise;
      },
    });
    const upload = defineTask({
      name: "upload",
      async run(_: null, ctx) {
        await ctx.invoke("convert", convert, null);
        await ctx.step("count", () => ctx.progress(90));
        await ctx.waitFor("approved", { timeout: "1d" });
      },
    });
    const access = { url: cluster.urls.join(), token: await cluster.appToken("shop") };
    await using worker = createWorker({ app: "shop", ...access, callTimeout: "500ms" })
      .handle(upload)
      .handle(convert);
    await worker.start();
    // The worker would wait for this attempt when it closes.
    using _ = { [Symbol.dispose]: converted.resolve };
    const { jobs } = worker;
    let responses = 0;
    const server = createServer(({ url, headers }, out) => {
      if (url !== "/events")
        return void out.writeHead(200, { "content-type": "text/html" }).end(html);
      const request = new Request("http://localhost", {
        headers: { "last-event-id": String(headers["last-event-id"] ?? "") },
      });
      void jobs.response(request, { tenant: "acme" }).then(({ status, headers: own, body }) => {
        responses++;
        out.writeHead(status, Object.fromEntries(own));
        return body && pipeline(body, out, () => {});
      });
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void server.close().closeAllConnections());
    await once(server, "listening");
    await using browser = await launchBrowser();
    const page = await browser.newPage();
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const shows = (text: string) => expect.poll(() => page.locator("pre").textContent()).toBe(text);

    await jobs.enqueue("upload", null, { id: "a", tenant: "acme" });
    for (const id of ["b", "c"])
      await jobs.enqueue("upload", null, { id, tenant: "acme", delay: "1d" });
    await jobs.enqueue("upload", null, { id: "foreign", tenant: "globex", delay: "1d" });
    await shows("a suspended, b delayed, c delayed, convert of a running 40");

    await cluster.killMaster();
    await expect.poll(() => responses).toBeGreaterThan(2);
    await page.context().setOffline(true);
    await cluster.startMaster();
    const patient = { callTimeout: "30s" } as const;
    await jobs.job("upload", "b").cancel(patient);
    await jobs.job("upload", "c").delete(patient);
    await page.context().setOffline(false);
    await shows("a suspended, b cancelled, convert of a running 40");

    converted.resolve();
    for (const _when of ["live", "after a reload"]) {
      await shows("a suspended 90, b cancelled, convert of a succeeded");
      await page.reload();
    }
    await page.close();
    const metrics = () =>
      fetch(`${cluster.urls[0]}/metrics`, {
        headers: { authorization: `Bearer ${cluster.token}` },
      });
    await expect.poll(async () => (await metrics()).text()).toContain("skein_followers 0");
  },
);
