using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;

namespace Quorate.Server.Api.Services;

/// <summary>
/// A <see cref="LeaseLeasesResponse"/> that can only be encoded. The generated message needs an object for each lease, and a
/// member whose memory is full of leases has no room for them.
/// </summary>
internal sealed class LeaseList(ResponseHeader header, IReadOnlyList<long> ids) : IBufferMessage
{
    private const WireFormat.WireType Nested = WireFormat.WireType.LengthDelimited;

    public MessageDescriptor Descriptor => LeaseLeasesResponse.Descriptor;

    public int CalculateSize()
    {
        const int TagSize = 1;
        int size = TagSize + CodedOutputStream.ComputeMessageSize(header);
        foreach (LeaseStatus lease in Leases())
        {
            size += TagSize + CodedOutputStream.ComputeMessageSize(lease);
        }

        return size;
    }

    public void WriteTo(CodedOutputStream output) => output.WriteRawMessage(this);

    public void InternalWriteTo(ref WriteContext ctx)
    {
        ctx.WriteTag(LeaseLeasesResponse.HeaderFieldNumber, Nested);
        ctx.WriteMessage(header);
        foreach (LeaseStatus lease in Leases())
        {
            ctx.WriteTag(LeaseLeasesResponse.LeasesFieldNumber, Nested);
            ctx.WriteMessage(lease);
        }
    }

    public void MergeFrom(CodedInputStream input) => throw new NotSupportedException();

    public void InternalMergeFrom(ref ParseContext ctx) => throw new NotSupportedException();

    /// <summary>Yields the same object for each lease, so each is valid only until the next.</summary>
    private IEnumerable<LeaseStatus> Leases()
    {
        var lease = new LeaseStatus();
        foreach (long id in ids)
        {
            lease.ID = id;
            yield return lease;
        }
    }
}
