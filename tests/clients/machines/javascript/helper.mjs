// A second source file of the probe. The tests edit copies of it.
export const STEP = 1;
