#!/bin/sh
# Runs the long tests, and beside them the simulator's other seeds. The tests mostly wait and the seeds only
# compute, so the seeds get the lowest priority and add little time.
nice -n 19 node --import tsx test/simulator/main.ts --seeds 145..522,2000013..2000100 &
seeds=$!
trap 'kill $seeds' INT TERM
npx vitest run --project=long || { kill $seeds 2> /dev/null; exit 1; }
wait $seeds
