using System.Text;
using Quorate.Diagnostics.Logging;
using Quorate.Server.Logging;

namespace Quorate.Server.Tests.Security;

/// <summary>Keeps a server's log lines, and waits for the ones to come.</summary>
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

    /// <summary>The first line that has all these parts, when it is there.</summary>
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
        // Nothing is held.
    }
}
