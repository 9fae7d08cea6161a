/* The self-check and the check command. */
