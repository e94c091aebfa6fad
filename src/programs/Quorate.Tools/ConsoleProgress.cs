using System.Globalization;
using Quorate.CommandLine;
using Quorate.Protocol.Text;

namespace Quorate.Tools;

/// <summary>
/// Shows the progress of long work on standard error. On a terminal it redraws the last line, and otherwise it writes a log line
/// from time to time. Work that ends quickly shows nothing.
/// </summary>
internal sealed class ConsoleProgress : IDisposable
{
    private const string ClearLine = "\r\u001b[K";

    private readonly Lock _lock = new();
    private readonly bool _isTerminal = !Console.IsErrorRedirected;
    private readonly Action<string> _log;
    private readonly Timer _timer;
    private (string Step, long Done, long Total) _work = ("", 0, 0);
    private bool _isDrawn;

    /// <param name="log">Writes a log line.</param>
    public ConsoleProgress(Action<string> log)
    {
        _log = log;
        TimeSpan interval = TimeSpan.FromSeconds(_isTerminal ? 0.5 : 10);
        _timer = new Timer(_ => Draw(), null, interval, interval);
    }

    /// <summary>
    /// A text that a terminal shows at the start of the progress line, even while there is no work. It is never logged.
    /// </summary>
    public string Status { get; set; } = "";

    /// <summary>
    /// Sets the current step, and how many of its bytes are done. An empty step means that there is no work. A total of 0 means
    /// that the size is unknown.
    /// </summary>
    public void Show(string step, long done, long total)
    {
        lock (_lock)
        {
            _work = (step, done, total);
        }
    }

    /// <summary>
    /// Erases the progress line, and runs an action that writes other lines before the progress is drawn again.
    /// </summary>
    public void Interrupt(Action write)
    {
        lock (_lock)
        {
            EscapingWriter.RawError.Write(_isDrawn ? ClearLine : "");
            _isDrawn = false;
            write();
        }
    }

    public void Dispose()
    {
        _timer.Dispose();
        Interrupt(() => (Status, _work) = ("", ("", 0, 0)));
    }

    private void Draw()
    {
        lock (_lock)
        {
            (string step, long done, long total) = _work;
            string work = total == 0 ? step : string.Create(CultureInfo.InvariantCulture,
                $"{step}: {GoText.Size(done)} of {GoText.Size(total)}, {Math.Min(100 * done / total, 100)} %");
            string line = string.Join("; ", ((string[])[Status, work]).Where(part => part.Length > 0));
            if (_isTerminal && (_isDrawn || line.Length > 0))
            {
                EscapingWriter.RawError.Write(ClearLine + InvisibleCharEscaper.OneLine(line));
                _isDrawn = true;
            }
            else if (work.Length > 0)
            {
                _log(work);
            }
        }
    }
}
