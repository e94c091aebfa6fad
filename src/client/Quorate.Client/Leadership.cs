using Grpc.Core;

namespace Quorate.Client;

/// <summary>The leadership of an election. It ends when it is disposed or its session is lost.</summary>
public sealed class Leadership : IAsyncDisposable
{
    private readonly EtcdSession _session;
    private readonly LockQueueEntry _entry;

    private Leadership(EtcdSession session, LockQueueEntry entry) => (_session, _entry) = (session, entry);

    /// <summary>The key that the leader has in the cluster.</summary>
    public string Key => _entry.Key;

    /// <summary>The creation revision of the key. It is higher for each new leader.</summary>
    public long Revision => _entry.Revision;

    /// <summary>A condition for transactions that is true while this process is the leader.</summary>
    public Condition IsHeld => _entry.IsHeld;

    /// <summary>
    /// Cancelled when the session of the leadership has ended or was lost. Another process may then be the leader.
    /// </summary>
    public CancellationToken Lost => _session.Lost;

    /// <summary>Changes the value that other clients read to find out who leads.</summary>
    /// <exception cref="EtcdException">This process is no longer the leader. The message is "election: not leader".</exception>
    public async Task ProclaimAsync(EtcdBytes value, CancellationToken cancellation = default)
    {
        EtcdTransaction proclaim = new EtcdTransaction().If(IsHeld).Then(Operation.Put(Key, value, _session.LeaseId));
        TransactionResult result = await _session.Client.CommitAsync(proclaim, mayRepeat: true, cancellation)
            .ConfigureAwait(false);
        if (!result.Succeeded)
        {
            throw new EtcdException(StatusCode.Unknown, "election: not leader");
        }
    }

    /// <summary>Resigns. If no member can be reached, the resignation is repeated in the background.</summary>
    public ValueTask DisposeAsync() => new(_entry.LeaveAsync());

    internal static async Task<Leadership> CampaignAsync(EtcdSession session, string name, EtcdBytes value,
        CancellationToken cancellation)
    {
        LockQueueEntry entry = (await LockQueueEntry.EnterAsync(session, name, value, waits: true, cancellation)
            .ConfigureAwait(false))!;
        if (!entry.IsFirst)
        {
            await entry.WaitAsync(cancellation).ConfigureAwait(false);
        }

        return new Leadership(session, entry);
    }
}
