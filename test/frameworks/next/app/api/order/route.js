// A route handler that enqueues a job. The build loads this module, and has no cluster.
import { createProducer } from "skein/producer";

const jobs = createProducer({ callTimeout: "40s" });

export async function POST(request) {
  const { id } = await jobs.enqueue("square", await request.json());
  return Response.json(await jobs.job("square", id).result());
}
