namespace Quorate.Etcdctl.ChildProcesses;

/// <summary>When a command is ended, together with its descendants.</summary>
/// <param name="Grace">The time between SIGTERM and SIGKILL.</param>
/// <param name="IsGuarded">Whether the death of this process acts like <paramref name="Kill"/>. Only Linux does that.</param>
/// <param name="Terminate">
/// Sends SIGTERM where it has not arrived already, and leaves the processes as much time as they need. It does nothing on
/// Windows, which tells them itself.
/// </param>
/// <param name="Kill">
/// Sends SIGTERM unless that was done, and SIGKILL after the grace period. Windows ends the processes at once.
/// </param>
internal sealed record StopRules(TimeSpan Grace, bool IsGuarded, CancellationToken Terminate, CancellationToken Kill)
{
    /// <summary>
    /// Returns how often this process has got SIGINT. One that comes while only steps of the command are left acts like
    /// <see cref="Terminate"/>.
    /// </summary>
    public Func<int> CountInterrupts { get; init; } = () => 0;
}
