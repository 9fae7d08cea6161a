/* A mirror's rehearsals. */
