using System.Text;
using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Tests.Security;

/// <summary>Records the log lines of a server, and lets a test wait for a line.</summary>
internal sealed class RecordedLog : ILogOutput
{
    private readonly Lock _lock = new();
    private readonly List<string> _lines = [];
    private TaskCompletionSource _more = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public RecordedLog() =>
        Log = new EtcdLog(LogLevel.Debug, (IReadOnlyList<ILogOutput>)[this], isConsole: false, TimeProvider.System);

    public EtcdLog Log { get; }

    public string Text
    {
        get
        {
            lock (_lock)
            {
                return string.Concat(_lines);
            }
        }
    }

    public void Write(LogLevel level, byte[] line)
    {
        lock (_lock)
        {
            _lines.Add(Encoding.UTF8.GetString(line));
            _more.TrySetResult();
            _more = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    /// <summary>Waits for the first line that contains all the given parts, and returns it.</summary>
    public async Task<string> LineAsync(params string[] parts)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        while (true)
        {
            Task more;
            lock (_lock)
            {
                if (_lines.Find(line => parts.All(part => line.Contains(part, StringComparison.Ordinal))) is { } found)
                {
                    return found;
                }

                more = _more.Task;
            }

            try
            {
                await more.WaitAsync(limit.Token);
            }
            catch (OperationCanceledException)
            {
                Assert.Fail($"no line with {string.Join(" and ", parts)} in\n{Text}");
            }
        }
    }

    public void Dispose()
    {
        // There is nothing to release.
    }
}
