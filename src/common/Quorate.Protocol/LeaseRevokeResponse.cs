namespace Quorate.Protocol;

public sealed partial class LeaseRevokeResponse
{
    /// <summary>The keys that were deleted with the lease. They are not sent to the client.</summary>
    internal IReadOnlyList<byte[]> DeletedKeys { get; init; } = [];
}
