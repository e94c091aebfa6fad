using Google.Protobuf;
using Quorate.Admin.Plans;

namespace Quorate.Admin.Exports;

/// <summary>Which keys of a file are imported, and where to.</summary>
/// <param name="Prefix">Only the file's keys with this prefix are imported; null for the prefix that the file names.</param>
/// <param name="Destination">Replaces that prefix in each key; null to keep it.</param>
/// <param name="Deletes">Whether keys under the destination that the file lacks are deleted.</param>
/// <param name="MayDeleteAll">
/// Whether <c>Deletes</c> is allowed with an empty destination prefix, where it affects all keys in the cluster.
/// </param>
/// <param name="Leases">What happens to keys with a lease in the file or in the cluster.</param>
internal sealed record ImportOptions(ByteString? Prefix, ByteString? Destination, bool Deletes, bool MayDeleteAll,
    LeasePolicy Leases)
{
    public OptionNames Names { get; init; } = OptionNames.Flags;
}
