using Quorate.EndToEnd.Tests.Processes;
using Xunit.Sdk;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>A running program that uses the cluster on one route, and prints what it notices.</summary>
internal abstract class ClusterUser(RunningProgram program)
{
    private readonly History _history = new();
    private int _read;

    public RunningProgram Program => program;

    /// <summary>The version of the busy key up to which the history can be compacted without harm to a busy watch.</summary>
    public abstract long Watched { get; }

    /// <summary>Waits until the program works, and forgets what happened so far.</summary>
    /// <returns>False if the program is broken.</returns>
    public abstract Task<bool> TryPrepareAsync();

    /// <summary>Waits until the program has shown that it is up to date.</summary>
    public abstract Task CatchUpAsync();

    public abstract Task<Harm> JudgeAsync();

    /// <summary>Gives access to the history, with all that the program has printed so far.</summary>
    protected T Read<T>(Func<History, T> read)
    {
        lock (_history)
        {
            string news = program.Output[_read..];
            _read += news.Length;
            Array.ForEach(news.Split('\n'), _history.Add);
            return read(_history);
        }
    }

    protected void Complain(string line)
    {
        lock (_history)
        {
            _history.Add(line);
        }
    }

    /// <summary>Adds a complaint to the history if the program exits or the condition never holds.</summary>
    protected async Task ExpectAsync(string complaint, Func<Task<bool>> condition, int seconds = 60)
    {
        try
        {
            await Eventually.HoldsAsync(async () => program.HasExited || await condition(), () => "", seconds);
            if (program.HasExited)
            {
                Complain($"ended with exit code {program.ExitCode}");
            }
        }
        catch (FailException)
        {
            Complain(complaint);
        }
    }

    /// <inheritdoc cref="ExpectAsync(string, Func{Task{bool}}, int)"/>
    protected Task ExpectAsync(string complaint, Func<History, bool> condition, int seconds = 60) =>
        ExpectAsync(complaint, () => Task.FromResult(Read(condition)), seconds);
}
