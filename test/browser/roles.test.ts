// What the dashboard offers to each role, and the login with a pasted token (D10).

import { createClient } from "skein/client";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { newToken } from "../../src/protocol/access/token.ts";
import { chromiumFound, Dashboard, paste, violations } from "./dashboard.fixture.ts";

let dashboard: Dashboard;
/** No worker has a GPU, so these jobs wait. */
const needs = { amounts: { gpu: 1_000 } };

describe.skipIf(chromiumFound === undefined)(
  "roles in the dashboard (skipped without Chromium)",
  () => {
    beforeAll(async () => {
      dashboard = await Dashboard.open({ workers: 1, masters: 2 });
    });
    afterEach(() => dashboard.closePages());
    afterAll(() => dashboard[Symbol.asyncDispose]());

    test("a cluster without named tokens asks for none and names nobody", async () => {
      const answer = await fetch(`${dashboard.cluster.url}/login`, { method: "HEAD" });
      expect(answer.headers.has("skein-login")).toBe(false);
      const page = await dashboard.page();
      await dashboard.job("true", { needs });
      await page.getByRole("link", { name: "Queues" }).click();
      await page.getByRole("button", { name: "Pause default" }).waitFor();
      expect(await page.getByTitle("Logged in as").count()).toBe(0);
    });

    test("the login page says why it refuses a token, and stores none that it takes", async () => {
      const refused = [
        [await dashboard.token("borealis", "worker"), "worker borealis and cannot read jobs"],
        [await dashboard.token("guest", "admin", true), "This is an invitation"],
        [newToken(undefined), "cluster"],
        ["my password", "Invalid token"],
      ] as const;
      const page = await dashboard.anonymousPage({ dark: true, width: 390 });
      await page.goto(dashboard.cluster.url);
      for (const [token, why] of refused) {
        await paste(page, token);
        await page.getByRole("alert").getByText(why).waitFor();
      }
      expect(await violations(page)).toEqual([]);
      expect(await page.context().cookies()).toEqual([]);
      const token = await dashboard.token("cy", "viewer");
      await paste(page, `SKEIN_URL=${dashboard.cluster.url} SKEIN_TOKEN=${token}`);
      await page.getByTitle("Logged in as cy, viewer").waitFor();
      expect(await violations(page)).toEqual([]);
      expect(JSON.stringify(await page.context().storageState())).not.toContain(token);
    });

    test.each([
      ["viewer", []],
      ["submitter", []],
      ["operator", ["Cancel", "Pause", "Drain", "Step down"]],
    ] as const)(
      "the role %s is offered these actions on what others own: %j",
      async (role, expected) => {
        const { id } = await dashboard.job("true", { needs });
        const states = async () =>
          (await dashboard.client.masters({ strong: true })).items.map(({ state }) => state);
        await expect.poll(states).toContain("standing by");
        const worker = (await dashboard.client.workers()).items[0]?.id;
        const page = await dashboard.pageOf(await dashboard.token(`a-${role}`, role));
        const screens = {
          Cancel: `jobs/${id}`,
          Pause: "queues",
          Drain: `workers/${worker}`,
          "Step down": "masters",
        };
        const offered = [];
        for (const [name, path] of Object.entries(screens)) {
          await page.goto(`${dashboard.cluster.url}/${path}`);
          await page.getByTitle("Logged in as").waitFor();
          await page.getByRole("heading", { level: 1 }).waitFor();
          const button = page.getByRole("main").getByRole("button", { name });
          if (expected.length > 0) await button.waitFor();
          if (await button.count()) offered.push(name);
        }
        expect(offered).toEqual(expected);
      },
    );

    test("a submitter can choose and cancel only her own job, and the events name her", async () => {
      await dashboard.job("true", { needs });
      const token = await dashboard.token("ana", "submitter");
      const spec = { task: "hers", code: { kind: "command" as const, argv: ["true"] }, needs };
      const ana = createClient({ masters: dashboard.cluster.urls, token });
      const { id } = await ana.submit({ spec, inputs: [0] });
      const page = await dashboard.pageOf(token, { width: 1_280 });
      await page.getByRole("link", { name: "Jobs", exact: true }).click();
      await page.getByRole("cell", { name: "ana", exact: true }).waitFor();
      expect(await page.getByRole("checkbox", { disabled: false }).count()).toBe(1);
      await page.goto(`${dashboard.cluster.url}/jobs/${id}`);
      await page.getByRole("button", { name: "Cancel", exact: true }).click();
      await page
        .getByRole("dialog")
        .getByRole("button", { name: /^Cancel/ })
        .click();
      await page.getByRole("button", { name: "Retry 1 task" }).waitFor();
      await page.getByRole("link", { name: "Events" }).click();
      await page.getByRole("button", { name: "Audit" }).click();
      await page
        .getByRole("row", { name: /user\.asked.*ana.*cancel/ })
        .getByRole("link", { name: "ana" })
        .click();
      await page.getByRole("button", { name: "Remove by:ana" }).waitFor();
    });

    test("a page says who ended its token, also after a reload, and takes another", async () => {
      const page = await dashboard.pageOf(await dashboard.token("leaver", "operator"));
      const token = await dashboard.token("boss", "admin");
      await createClient({ masters: dashboard.cluster.urls, token }).revokeTokens("leaver");
      await page.getByText("boss revoked this token").waitFor();
      expect(await page.getByRole("navigation").count()).toBe(0);
      await page.reload();
      await page.getByText("boss revoked this token").waitFor();
      await paste(page, token);
      await page.getByTitle("Logged in as boss, admin").waitFor();
    });
  },
);
