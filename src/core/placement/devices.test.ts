import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";

const amounts = { cpu: 8_000, gpu: 4_000 };
const devices = { gpu: ["0", "1", "2", "3"] };

test("a fraction of a device waits for a worker that only counts", () => {
  const cluster = new Cluster();
  cluster.worker("w", amounts, { devices });
  const submit = (gpu: number) =>
    cluster.submit({
      spec: { needs: { amounts: { cpu: 500, gpu }, required: {}, preferred: {} } },
    });
  const [part, whole] = [submit(1_500), submit(2_000)];
  expect(cluster.letters(part) + cluster.letters(whole)).toBe("ra");
  expect(cluster.why(part)).toContain("w: assigns only whole devices (1.5 gpu needed)");
  expect(cluster.workerOf(cluster.worker("counting", amounts)).activeCount).toBe(1);
});
