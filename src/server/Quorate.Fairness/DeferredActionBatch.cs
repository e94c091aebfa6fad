namespace Quorate.Fairness;

/// <summary>
/// Defers actions to the end of the current step of a thread, where one run serves all requests of the step. For example, an
/// applier that finishes ten calls of one client writes to its socket once. A thread marks a step with <see cref="Begin"/> and
/// <see cref="End"/>; outside a step, <see cref="Do"/> runs the action at once. All state is per thread, so nothing is locked.
/// </summary>
internal static class DeferredActionBatch
{
    [ThreadStatic]
    private static List<Action>? t_later;

    /// <summary>
    /// The number of deferred actions of the current step that have been started, and so the index of the next one to run.
    /// </summary>
    [ThreadStatic]
    private static int t_begun;

    [ThreadStatic]
    private static int t_depth;

    /// <summary>
    /// Begins a step, in which <c>Do</c> defers actions. Steps may nest, and the actions run at the <see cref="End"/> of the
    /// outermost one.
    /// </summary>
    public static void Begin() => t_depth++;

    public static void End()
    {
        try
        {
            if (t_depth == 1)
            {
                Flush();
            }
        }
        finally
        {
            t_depth--;
        }
    }

    /// <summary>
    /// Runs the deferred actions now, including those of outer steps. A step whose length depends on a queue running empty must
    /// call it after each item, because a connection sends nothing at all while its output is deferred.
    /// </summary>
    public static void Flush()
    {
        try
        {
            // Read the count anew each time, because a running action may defer further ones, or flush.
            while (t_begun < t_later?.Count)
            {
                t_later[t_begun++]();
            }
        }
        finally
        {
            if (t_begun < t_later?.Count)
            {
                // An action has thrown. Run the remaining ones anyway: they belong to other connections and loops, which would
                // otherwise wait forever.
                Flush();
            }

            t_later?.Clear();
            t_begun = 0;
        }
    }

    /// <summary>Runs the action at the end of this thread's step, or at once if there is no step.</summary>
    public static void Do(Action action)
    {
        if (t_depth > 0)
        {
            // Successive calls often defer the same action, for example to wake a loop. Do not add it again if it is the last in
            // the list and has not started yet, because one run serves them all.
            List<Action> later = t_later ??= [];
            if (later.Count == t_begun || later[^1] != action)
            {
                later.Add(action);
            }
        }
        else
        {
            action();
        }
    }
}
