import { useEffect, useState } from "react";

/** The present time, every second while something runs, or less often. */
export function useClock(jobs: boolean, every = 1000): number {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    if (!jobs) return;
    const timer = setInterval(() => setNow(Date.now()), every);
    return () => clearInterval(timer);
  }, [jobs, every]);
  return now;
}
