using Grpc.Core;
using Quorate.Fairness;
using Quorate.Replication.Queues;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Tests.Api.Errors;

public sealed class FailedAllocationTests
{
    /// <summary>The runtime refuses an array of this size as it refuses any in a full heap.</summary>
    private const int TooLarge = int.MaxValue;

    [Fact]
    public void A_write_without_memory_for_its_log_entry_is_refused()
    {
        EtcdException error = Assert.Throws<EtcdException>(() => EntryAllocator.Allocate(TooLarge));

        Assert.Equal((StatusCode.ResourceExhausted, MemoryBudget.ShortageText), (error.Code, error.Message));
    }

    [Fact]
    public void Any_other_failed_allocation_does_not_claim_that_the_request_had_no_effect()
    {
        Exception failure = Assert.Throws<OutOfMemoryException>(() => GC.AllocateUninitializedArray<byte>(TooLarge));

        Status status = Assert.IsType<RpcException>(ErrorTranslation.Translate(failure, call: null!)).Status;

        Assert.Equal(
            (StatusCode.Unavailable, "etcdserver: the member ran out of memory during the request, whose outcome is unknown"),
            (status.StatusCode, status.Detail));
    }
}
