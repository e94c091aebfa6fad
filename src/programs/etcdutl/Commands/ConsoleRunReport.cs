using System.Globalization;
using Quorate.Backup.Capture;
using Quorate.CommandLine;
using Quorate.Server.Logging;

namespace Quorate.Etcdutl.Commands;

/// <summary>Writes the log of a running backup to standard error. On a terminal, the last line shows the progress.</summary>
internal sealed class ConsoleRunReport : RunReport
{
    private const string ClearLine = "\r\u001b[K";

    private static readonly TimeSpan s_redraw = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly bool _isTerminal = !Console.IsErrorRedirected;
    private long _drawn;
    private (long Received, long Saved) _following;
    private (long Received, long All) _snapshot;

    public override void ShowRevision(long received, long saved)
    {
        _following = (received, saved);
        Draw();
    }

    public override void ShowSnapshot(long received, long all)
    {
        _snapshot = (received, all);
        Draw();
    }

    private void Draw()
    {
        if (!_isTerminal || Environment.TickCount64 - Volatile.Read(ref _drawn) < s_redraw.TotalMilliseconds)
        {
            return;
        }

        lock (_lock)
        {
            _drawn = Environment.TickCount64;
            string snapshot = _snapshot.All == 0 ? "" : string.Create(CultureInfo.InvariantCulture,
                $"; base snapshot: {GoText.Size(_snapshot.Received)} of {GoText.Size(_snapshot.All)}, "
                + $"{100 * _snapshot.Received / _snapshot.All} %");
            Console.Error.Write($"{ClearLine}revision {_following.Received}, saved up to {_following.Saved}{snapshot}");
        }
    }

    protected override void Write(LogLevel level, string message, (string Key, object? Value)[] fields)
    {
        lock (_lock)
        {
            if (_isTerminal && _drawn > 0)
            {
                Console.Error.Write(ClearLine);
                _drawn = 0;
            }

            UtlContext.Log.Write(level, message, fields);
        }
    }
}
