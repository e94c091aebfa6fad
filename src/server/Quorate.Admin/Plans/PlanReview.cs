using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Admin.Plans;

/// <summary>
/// Judges the steps of an undo, an import, a copy or a rename before anything is written, for the commands and the console alike.
/// It finds the obstacles that forbid the plan, and the notes that the user should read first. It keeps only the largest step.
/// </summary>
internal sealed class PlanReview
{
    private readonly LivePrefixClient _live;
    private readonly PlanKind _kind;
    private readonly TimeSpan? _newLeaseTtl;
    private readonly PlanCapacityCheck _capacity;
    private readonly PlanLeaseCounts _leases = new();
    private PlanStep? _largest;
    private long _writes;
    private long _kubernetesObjects;
    private ByteString? _firstKubernetesKey;
    private bool _writesFolder;
    private ByteString? _firstLongerName;

    private PlanReview(LivePrefixClient live, PlanKind kind, TimeSpan? newLeaseTtl, PlanCapacityCheck capacity)
    {
        _live = live;
        _kind = kind;
        _newLeaseTtl = newLeaseTtl;
        _capacity = capacity;
    }

    public bool HasKubernetesObjects => _kubernetesObjects > 0;

    /// <summary>The latest revision at which somebody wrote a key that the plan overwrites, deletes or copies.</summary>
    public long LastChange { get; private set; }

    /// <param name="newLeaseTtl">The TTL of the new lease for keys that cannot keep their own; null if they get no lease.</param>
    public static async Task<PlanReview> BeginAsync(LivePrefixClient live, PlanKind kind, TimeSpan? newLeaseTtl,
        CancellationToken cancellation) =>
        new(live, kind, newLeaseTtl, await PlanCapacityCheck.ReadAsync(live.Client, cancellation).ConfigureAwait(false));

    /// <summary>Counts a step. Those that write should come in the order of their writes.</summary>
    public void Add(PlanStep step)
    {
        _leases.Add(step);
        if (!step.Writes)
        {
            return;
        }

        _writes++;
        LastChange = Math.Max(LastChange, step.Now?.ModRevision ?? 0);
        if (step is { Then: not null, Guard: { } source })
        {
            LastChange = Math.Max(LastChange, source.ModRevision);
        }

        _capacity.Add(step);
        if (_largest is null || PlanWriter.SizeOf(step) > PlanWriter.SizeOf(_largest))
        {
            _largest = step.WithoutOldValues();
        }

        if (KubernetesKeys.Contain(step))
        {
            _kubernetesObjects++;
            _firstKubernetesKey ??= step.Key;
        }

        // A copy or a rename has its own separator, and refuses such names before it makes a plan. The way back
        // writes no other keys than its plan did.
        if (step.Guard is null && _kind != PlanKind.Reverse && _live.Prefix.Span is [.., not (byte)'/']
            && step.Key.Length > _live.Prefix.Length)
        {
            if (step.Key[_live.Prefix.Length] == '/')
            {
                _writesFolder = true;
            }
            else
            {
                _firstLongerName ??= step.Key;
            }
        }
    }

    public IEnumerable<string> Notes(OptionNames names)
    {
        bool namesFlags = names == OptionNames.Flags && _kind != PlanKind.Reverse;
        foreach (string note in _leases.Notes(_kind, _newLeaseTtl, namesFlags))
        {
            yield return note;
        }

        if (_writesFolder && _firstLongerName is { } longer)
        {
            yield return $"The prefix {GoText.Quote(_live.Prefix.Span)} has no slash at its end, so the plan also writes "
                + $"longer names beside that folder, such as {ValueText.Of(longer)}.";
        }

        if (_firstKubernetesKey is { } key)
        {
            yield return _kubernetesObjects == _writes ? $"These keys belong to Kubernetes. {_kind.KubernetesAdvice}"
                : $"Keys that look like Kubernetes objects: {_kubernetesObjects} of {_writes}, beginning with "
                    + $"{ValueText.Of(key)}. {_kind.KubernetesAdvice}";
        }
    }

    /// <summary>Returns the reasons, if any, for which the writes would stop halfway, and their remedies.</summary>
    /// <param name="isPreview">Whether nobody has agreed to a write yet, so that the user may lack the permission for it.</param>
    public async Task<IReadOnlyList<string>> FindObstaclesAsync(bool isPreview, CancellationToken cancellation)
    {
        if (_largest is null)
        {
            return [];
        }

        if (await _capacity.FindObstaclesAsync(cancellation).ConfigureAwait(false) is [_, ..] obstacles)
        {
            return [.. obstacles, $"{_kind.SpaceAdvice}."];
        }

        var writer = new PlanWriter(_live, newLeaseTtl: null, _ => { });
        if (_kind.IsStrict && await writer.IsTooLargeAsync(_largest, isPreview, cancellation).ConfigureAwait(false))
        {
            return [$"The key {ValueText.Of(_largest.Key)}, with a value of {_largest.Then?.Value.Length ?? 0} bytes, is too "
                + "large for a transaction (--max-request-bytes)."];
        }

        return [];
    }
}
