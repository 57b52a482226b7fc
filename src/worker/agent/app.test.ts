import { expect, test } from "vitest";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

function named(number: number, task: string): JobDescriptor {
  return { ...jobOf(number), task, code: { kind: "app", app: "shop" } };
}

const manifest = { app: "shop", version: "v1", tasks: [] };
const app = { manifest, offers: (task: string) => task === "mail" };

test("a registration names the version of the app, and has its manifest", () => {
  const world = new World({ app });
  world.deliver(1, { kind: "lead", term: 1 });
  world.turn();
  const info = { app: { name: "shop", version: "v1" } };
  expect(world.registrations()).toMatchObject([{ info, manifest }]);
});

test.each([
  [app, ["1/0#1"], 1],
  [undefined, ["1/0#1", "2/0#1"], 0],
])("an attempt whose task no app here has is given back (%#)", (offer, returned, slots) => {
  const world = new World({ app: offer });
  world.deliver(1, { kind: "lead", term: 1 });
  world.turn();
  const jobs = [named(1, "removed"), named(2, "mail")];
  world.deliver(1, startOf(1, jobs, rangeOf(1, 0, 1), rangeOf(2, 0, 1)));
  world.turn();
  expect(namesIn(world.reports().flatMap((report) => report.returned))).toEqual(returned);
  expect(world.slots).toHaveLength(slots);
});
