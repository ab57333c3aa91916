/** The key of a clone on which a VM runs until it shuts down. Its value is the disk that resets at boot. */
export const bootCloneOf = 'clone-on-boot-of';
