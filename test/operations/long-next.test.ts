// A Next.js app is built and served as docs/services.md says. Its folder has hundreds of megabytes.

import { afterAll, expect, test } from "vitest";
import { installApp } from "../tools/frameworks.ts";
import { Terminal } from "../tools/terminal.ts";

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const installed = await installApp(terminal, "next");

test.skipIf(!installed)(
  "a Next.js app serves pages, scripts and routes (needs the npm registry)",
  async () => {
    await terminal.ok("npm run build", { NEXT_TELEMETRY_DISABLED: "1" });
    await terminal.up();
    const line = "skein serve --name shop --route / --dir . -- npm start";
    const url = await terminal.serve(line);

    const page = await (await fetch(`${url}?name=Ana`)).text();
    expect(page).toContain("<h1>Hello, Ana</h1>");
    const [script = "none"] = /\/_next\/static\/[^"]+\.js/.exec(page) ?? [];
    const asset = await fetch(new URL(script, url));
    expect([asset.status, asset.headers.get("content-encoding")]).toEqual([200, "gzip"]);
    expect(await asset.text()).toContain("function");
    const answer = await fetch(`${url}api/hello`, { method: "POST", body: "[1]" });
    expect(await answer.json()).toEqual({ got: [1], host: new URL(url).host });

    expect((await terminal.ok(line)).stderr).toContain("Nothing differs");
  },
);
