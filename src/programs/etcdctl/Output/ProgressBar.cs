using System.Globalization;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Output;

/// <summary>Shows the progress of a long command on standard error. Shows nothing if that is not a terminal.</summary>
internal sealed class ProgressBar : IDisposable
{
    private const int Width = 40;

    private readonly Func<double> _share;
    private readonly Timer? _timer;
    private readonly Lock _lock = new();

    /// <param name="share">Returns the progress from 0 to 1.</param>
    public ProgressBar(Func<double> share)
    {
        _share = share;
        _timer = Console.IsErrorRedirected ? null : new Timer(_ => Draw(), null, TimeSpan.Zero, TimeSpan.FromMilliseconds(200));
    }

    /// <summary>Shows the final progress and ends the line.</summary>
    public void Dispose()
    {
        if (_timer is not null)
        {
            _timer.Dispose();
            Draw();
            Console.Error.WriteLine();
        }
    }

    private void Draw()
    {
        lock (_lock)
        {
            double share = Math.Clamp(_share(), 0, 1);
            string bar = new string('=', (int)(share * Width)).PadRight(Width);
            EscapingWriter.RawError.Write(string.Create(CultureInfo.InvariantCulture, $"\r [{bar}] {share * 100,3:0}%"));
        }
    }
}
