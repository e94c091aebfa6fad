using Microsoft.Extensions.Logging;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Runs a background task that no caller awaits, and restarts it after each failure. Every error is logged and followed by a
/// pause, so no exception from the cluster or from a user's code ends the loop.
/// </summary>
/// <param name="activity">What the loop does, as the subject of a sentence: "The election jobs".</param>
/// <param name="denial">Where to record that the user lacks a permission; null for nowhere.</param>
internal sealed partial class BackgroundLoop(string activity, ILogger logger, TimeProvider time, RecentDenial? denial = null)
{
    private const string DenialRemedy =
        "Grant the client's user these keys, or put them below its prefix with the setting namespace";

    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(4);

    /// <summary>
    /// An error that keeps recurring is logged as a warning or an error once in this interval. Its repetitions in between are
    /// logged at the debug level.
    /// </summary>
    private static readonly TimeSpan s_reminder = TimeSpan.FromMinutes(1);

    private readonly ILogger _logger = logger;
    private TimeSpan _pause = s_shortestPause;
    private long _attemptBegan = time.GetTimestamp();
    private (string Message, long At)? _logged;

    /// <summary>
    /// Runs the work, and restarts it after each exception, until it returns or the token is cancelled. The returned task never
    /// fails.
    /// </summary>
    public async Task RunAsync(Func<CancellationToken, Task> work, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            try
            {
                await work(cancellation).ConfigureAwait(false);
                return;
            }
            catch (Exception error) when (!cancellation.IsCancellationRequested)
            {
                await BackOffAsync(error, cancellation).ConfigureAwait(false);
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                Log(() => LogFailedWhileStopping(activity, error));
            }
            catch (OperationCanceledException)
            {
                // The owner has stopped the loop.
            }
        }
    }

    /// <summary>
    /// Logs an error and waits before the next attempt, longer each time while attempts fail quickly. A cancellation ends the
    /// pause without an exception.
    /// </summary>
    public async Task BackOffAsync(Exception error, CancellationToken cancellation)
    {
        // Unlike an outage, a denial lasts until somebody changes the settings or the permissions.
        bool isDenied = error is EtcdException { Kind: EtcdErrorKind.PermissionDenied };
        string reason = isDenied ? $"{error.Message}. {DenialRemedy}" : error.Message;
        if (isDenied)
        {
            denial?.Record($"{activity} fails: {reason}");
        }

        LogLevel level = LogLevel.Debug;

        // The message of an EtcdException also has the member and the key, which can differ in each attempt.
        string text = (error as EtcdException)?.Detail ?? error.Message;
        if (_logged is not { } last || last.Message != text || time.GetElapsedTime(last.At) >= s_reminder)
        {
            _logged = (text, time.GetTimestamp());
            level = error is EtcdException && !isDenied ? LogLevel.Warning : LogLevel.Error;
        }

        Log(() => LogFailed(level, activity, reason, error is EtcdException ? null : error));
        if (time.GetElapsedTime(_attemptBegan) > s_longestPause)
        {
            _pause = s_shortestPause;
        }

        // One cause usually hits all hosts at once. Shortening the pause by a random amount of up to half keeps them from all
        // retrying at once. The seed comes from the clock, so that a run in virtual time can be repeated.
        await Task.Delay(_pause * (1 - (new Random(time.GetTimestamp().GetHashCode()).NextDouble() / 2)), time, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _pause = DoublingPause.After(_pause, s_longestPause);
        _attemptBegan = time.GetTimestamp();
    }

    /// <summary>Runs a step whose errors are only logged, such as the callbacks of users.</summary>
    /// <param name="step">What the step does, as the subject of a sentence.</param>
    public void Try(string step, Action action)
    {
        try
        {
            action();
        }
        catch (Exception error)
        {
            Log(() => LogStepFailed(activity, step, error));
        }
    }

    private static void Log(Action write)
    {
        try
        {
            write();
        }
        catch (Exception)
        {
            // The logger is supplied by the user and may throw like any other code. There is no other place to report its error.
        }
    }

    [LoggerMessage(EventId = 100, Message = "{Activity} failed and is restarting: {Reason}")]
    private partial void LogFailed(LogLevel level, string activity, string reason, Exception? error);

    [LoggerMessage(101, LogLevel.Error, "{Activity} continues, but {Step} failed")]
    private partial void LogStepFailed(string activity, string step, Exception error);

    [LoggerMessage(102, LogLevel.Warning, "{Activity} failed while stopping")]
    private partial void LogFailedWhileStopping(string activity, Exception error);
}
