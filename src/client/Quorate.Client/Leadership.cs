using Grpc.Core;

namespace Quorate.Client;

/// <summary>
/// The leadership of an election. It ends when it is disposed, its session is lost, or somebody deletes its key.
/// </summary>
public class Leadership : IAsyncDisposable
{
    private readonly LockQueueEntry? _entry;

    /// <summary>Creates an instance for mocking.</summary>
    protected Leadership()
    {
    }

    private Leadership(LockQueueEntry entry) => _entry = entry;

    /// <summary>The key that the leader has in the cluster.</summary>
    public virtual string Key => Entry.Key;

    /// <summary>The creation revision of the key. It is higher for each new leader, so it can serve as a fencing token.</summary>
    public virtual long Revision => Entry.Revision;

    /// <summary>A condition for transactions that is true while this process is the leader.</summary>
    public virtual Condition IsHeld => Entry.IsHeld;

    /// <summary>
    /// Cancelled when the work of the leader must stop: when <see cref="EtcdSession.Lost"/> is cancelled, and when somebody has
    /// deleted the key. A resignation does not cancel it.
    /// </summary>
    public virtual CancellationToken Lost => Entry.Lost;

    /// <summary>
    /// True if the leadership ended because its session was lost or somebody deleted its key. Disposing the leadership or its
    /// session is not a loss, and does not reset an earlier one.
    /// </summary>
    public virtual bool IsLost => Entry.IsLost;

    private LockQueueEntry Entry => _entry ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>Changes the value that other clients read to find out who leads.</summary>
    /// <exception cref="EtcdException">This process is no longer the leader. The message is "election: not leader".</exception>
    public virtual async Task ProclaimAsync(EtcdBytes value, CancellationToken cancellation = default)
    {
        if (!await Entry.UpdateAsync(value, cancellation).ConfigureAwait(false))
        {
            throw new EtcdException(StatusCode.Unknown, "election: not leader");
        }
    }

    /// <summary>Resigns. If no member can be reached, the resignation is repeated in the background.</summary>
    public virtual ValueTask DisposeAsync() => _entry is null ? default : new(_entry.LeaveAsync(cancelsLost: false));

    /// <summary>Resigns, and cancels <see cref="Lost"/> if the leadership has its own session.</summary>
    internal Task EndAsync() => Entry.LeaveAsync();

    internal static async Task<Leadership> OfAsync(Task<LockQueueEntry?> acquiring) =>
        new((await acquiring.ConfigureAwait(false))!);
}
