using System.Collections.Concurrent;
using System.Globalization;
using System.Text;

namespace Quorate.Diagnostics.Logging;

/// <summary>
/// Writes lines on its own thread, so that a slow or blocked output does not delay the member. Lines that do not fit into the
/// queue are dropped and counted.
/// </summary>
internal sealed class QueuedOutput : ILogOutput
{
    private const int MaxLines = 10_000;
    private const int MaxBytes = 3 << 20;

    private static readonly TimeSpan s_closeTimeout = TimeSpan.FromSeconds(2);

    private readonly IReadOnlyList<ILogOutput> _outputs;
    private readonly BlockingCollection<(LogLevel Level, byte[] Line)> _lines = new(MaxLines);
    private readonly Thread _writer;
    private long _dropped;
    private long _bytes;

    /// <summary>
    /// When the writer thread began to write its current line, as a value of <see cref="Environment.TickCount64"/>; 0 between
    /// lines.
    /// </summary>
    private long _lineBegan;

    public QueuedOutput(IReadOnlyList<ILogOutput> outputs)
    {
        _outputs = outputs;
        _writer = new Thread(WriteAll) { IsBackground = true, Name = "log" };
        _writer.Start();
    }

    public TimeSpan LineDuration => Volatile.Read(ref _lineBegan) is var began && began != 0
        ? TimeSpan.FromMilliseconds(Environment.TickCount64 - began)
        : TimeSpan.Zero;

    public void Write(LogLevel level, byte[] line)
    {
        try
        {
            if (Volatile.Read(ref _bytes) < MaxBytes && _lines.TryAdd((level, line)))
            {
                Interlocked.Add(ref _bytes, line.Length);
            }
            else
            {
                Interlocked.Increment(ref _dropped);
            }
        }
        catch (InvalidOperationException)
        {
            // The log is already closed.
        }
    }

    /// <summary>
    /// Closes the queue, and waits at most two seconds for its lines to be written. Returns false if the time runs out, or at
    /// once if the writer thread itself calls it.
    /// </summary>
    public bool TryDrain()
    {
        _lines.CompleteAdding();
        return _writer != Thread.CurrentThread && _writer.Join(s_closeTimeout);
    }

    public void Dispose()
    {
        if (TryDrain())
        {
            foreach (ILogOutput output in _outputs)
            {
                output.Dispose();
            }
        }
    }

    private void WriteAll()
    {
        foreach ((LogLevel level, byte[] line) in _lines.GetConsumingEnumerable())
        {
            Interlocked.Add(ref _bytes, -line.Length);
            Volatile.Write(ref _lineBegan, Environment.TickCount64);
            foreach (ILogOutput output in _outputs)
            {
                output.Write(level, line);
            }

            if (Interlocked.Exchange(ref _dropped, 0) is > 0 and long dropped)
            {
                const string Message = "dropped log lines since the output did not take them";
                byte[] notice = Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture,
                    $"{{\"level\":\"warn\",\"msg\":\"{Message}\",\"count\":{dropped}}}\n"));
                foreach (ILogOutput output in _outputs)
                {
                    output.Write(LogLevel.Warn, notice);
                }
            }

            Volatile.Write(ref _lineBegan, 0);
        }
    }
}
