using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Fairness;
using Quorate.Protocol;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Recording;

/// <summary>
/// Passes the record of each call to the load statistics, the list of recent calls and the audit log. It never waits for I/O, and
/// is thread-safe.
/// </summary>
internal sealed class CallRecorder
{
    /// <summary>The record of a call that has neither written nor deleted keys lists at most this many of them.</summary>
    private const int UnchangedKeys = 16;

    private readonly Member _member;
    private readonly AuditLog? _audit;

    public CallRecorder(Member member, AuditLog? audit)
    {
        (_member, _audit) = (member, audit);
        Load = new LoadMeter(member.Options.Time);
        Recent = new RecentCalls(member.Options.Time);
        member.ObserveExpiries(KeepExpiry);
        member.ObserveChanges((method, text) =>
            Keep(new FinishedCall(Caller.None, method, []) { Kinds = CallKinds.Admin, Subject = CallSubjectText.Truncate(text) },
                null));
    }

    public LoadMeter Load { get; }

    public RecentCalls Recent { get; }

    /// <summary>
    /// Adds a record to the recent calls, unless its <c>Kinds</c> are empty. It also writes the record to the audit log, unless
    /// the only thing notable about the call is that it was slow.
    /// </summary>
    /// <param name="result">The result of the call, if it has one.</param>
    public void Keep(FinishedCall call, object? result = null)
    {
        if (call.Kinds == CallKinds.None)
        {
            return;
        }

        if (result is LeaseGrantResponse granted)
        {
            _member.Leases.NoteGrantee(granted.ID, call.Caller.Name);
        }

        call.Time = _member.Options.Time.GetUtcNow().UtcDateTime;
        if (call.Keys.Length <= UnchangedKeys)
        {
            Store(call, (result as LeaseRevokeResponse)?.DeletedKeys);
        }
        else if ((call.Kinds & (CallKinds.Write | CallKinds.Delete)) == 0)
        {
            Store(call with { Keys = call.Keys[..UnchangedKeys], OmittedKeys = call.Keys.Length - UnchangedKeys });
        }
        else
        {
            foreach (RecordedKeyAccess[] keys in call.Keys.Chunk(AccessedKeyExtractor.MaxListed))
            {
                Store(call with { Keys = keys, OmittedKeys = call.Keys.Length - keys.Length });
            }
        }
    }

    /// <summary>Records a watch that was refused on a stream that stays open.</summary>
    public void KeepRefusal(Caller caller, WatchCreateRequest request, EtcdException error) =>
        Keep(new FinishedCall(caller, "Watch", AccessedKeyExtractor.Of(request, null))
        {
            Kinds = CallKinds.Failed,
            Outcome = error.Code,
            Error = CallSubjectText.Truncate(error.Message),
        });

    /// <summary>
    /// Returns the keys that the revocation of a lease will delete if it still takes effect after its call has failed. Returns
    /// none if the caller lacks the permission to delete them.
    /// </summary>
    public RecordedKeyAccess[] KeysOfLease(Caller caller, long lease)
    {
        IReadOnlyList<byte[]> keys = _member.Leases.Find(lease)?.Keys ?? [];
        try
        {
            _member.Auth.CheckKeys(new AuthInfo(caller.User, ulong.MaxValue), keys, writes: true);
            return AccessedKeyExtractor.OfLease(keys, isDeleted: false);
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            return [];
        }
    }

    private void KeepExpiry(LeaseRevokeRequest request, LeaseRevokeResponse response) =>
        Keep(new FinishedCall(Caller.None, "LeaseExpire", AccessedKeyExtractor.Of(request, response))
        {
            Kinds = response.DeletedKeys.Count > 0 ? CallKinds.Delete : CallKinds.Write,
            Subject = CallSubjectText.Of(request, response, _member.Auth),
            Revision = response.Header.Revision,
        }, response);

    private void Store(FinishedCall call, IReadOnlyList<byte[]>? leaseKeys = null)
    {
        foreach (ref RecordedKeyAccess access in call.Keys.AsSpan())
        {
            if (access.IsTruncated)
            {
                access = access.Truncate();
            }
        }

        int weight = call.Weigh();
        Recent.Add(call, weight);
        if (leaseKeys?.Count > AccessedKeyExtractor.MaxListed)
        {
            // The list of keys is in memory already, so queueing it only keeps it alive longer. Its weight is capped at a quarter
            // of the queue, so that a list of any length fits, but only a few huge ones at a time.
            long bytes = leaseKeys.Sum(key => 32L + key.Length);
            _audit?.Add(call, (int)Math.Min(bytes, AuditLog.MaxWeight / 4), leaseKeys);
        }
        else if (call.Kinds != CallKinds.Slow)
        {
            _audit?.Add(call, weight);
        }
    }
}
