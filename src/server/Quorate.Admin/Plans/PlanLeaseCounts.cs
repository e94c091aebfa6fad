using System.Runtime.InteropServices;
using Quorate.CommandLine;

namespace Quorate.Admin.Plans;

/// <summary>Counts what the steps of a plan do with leases, and says it in words.</summary>
internal sealed class PlanLeaseCounts
{
    private const string Owners = "which may be that of a lock or a registration";

    /// <summary>By lease, the keys that are created with it, and those that are not deleted because they have it.</summary>
    private readonly Dictionary<long, (long Created, long Spared)> _byLease = [];
    private long _kept;
    private long _replaced;
    private long _madePermanent;
    private long _takenOver;
    private long _deleted;
    private long _skippedForEnded;
    private long _skippedForLease;

    public void Add(PlanStep step)
    {
        _skippedForEnded += step.Action == PlanAction.SkipLeaseEnded ? 1 : 0;
        _skippedForLease += step.Action == PlanAction.SkipLeased ? 1 : 0;
        if (step is { Action: PlanAction.Create, Then.Lease: not 0 and var given, HasLeaseEnded: false })
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_byLease, given, out _).Created++;
        }
        else if (step is { Action: PlanAction.SkipLeased, Then: null, Now.Lease: var held })
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_byLease, held, out _).Spared++;
        }

        if (step.Writes)
        {
            _kept += step is { Then.Lease: not 0, HasLeaseEnded: false } ? 1 : 0;
            _replaced += step.HasLeaseEnded ? 1 : 0;
            _madePermanent += step is { Then.Lease: 0, Now.Lease: not 0 } ? 1 : 0;
            _takenOver += step is { Then.Lease: not 0, Now.Lease: not 0 }
                && (step.HasLeaseEnded || step.Then.Lease != step.Now.Lease) ? 1 : 0;

            // The lease of a renamed key, whose deletion has a guard or an heir, lives on under the other name.
            _deleted += step is { Then: null, Now.Lease: not 0, Guard: null, Heir: null } ? 1 : 0;
        }
    }

    /// <param name="namesFlags">Whether the user has flags with which skipped keys are written.</param>
    public IEnumerable<string> Notes(PlanKind kind, TimeSpan? newLeaseTtl, bool namesFlags)
    {
        (long Count, string Text)[] notes =
        [
            (_kept, $"written with the same lease as {kind.Source}, and deleted when it ends"),
            (_skippedForEnded, $"skipped, because the lease has ended{See("--ended-leases")}"),
            (_skippedForLease, $"skipped, because of a lease, as a lock or a registration has{See("--leased-keys")}"),
            (_byLease.Values.Sum(keys => Math.Min(keys.Created, keys.Spared)), "created beside a skipped key with the same "
                + "lease. A key that was renamed then exists under both names; to avoid that, rename it back instead"),
            (_replaced, newLeaseTtl is { } ttl
                ? $"written with one new lease of {GoText.Duration(ttl)}, because the old one {kind.WhyNoLease}"
                : $"made permanent, because the lease {kind.WhyNoLease}"),
            (_madePermanent, $"made permanent, as {kind.Source}, in spite of a lease, {Owners}"),
            (_takenOver, $"overwritten in spite of another lease, {Owners}"),
            (_deleted, $"deleted in spite of a lease, {Owners}"),
        ];
        return notes.Where(note => note.Count > 0).Select(note => $"Leases: {ValueText.Keys(note.Count)} will be {note.Text}.");

        string See(string flag) => namesFlags ? $"; see {flag}" : "";
    }
}
