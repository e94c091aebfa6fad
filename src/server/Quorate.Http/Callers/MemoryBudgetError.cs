using Grpc.Core;
using Quorate.Fairness;

namespace Quorate.Http.Callers;

/// <summary>The error of a call that gets no memory from the budget.</summary>
internal static class MemoryBudgetError
{
    public static Status Status { get; } = new(StatusCode.ResourceExhausted, MemoryBudget.ShortageText);

    public static RpcException Error() => new(Status);

    /// <summary>Adds bytes to the memory of a call.</summary>
    /// <exception cref="RpcException">Memory is short.</exception>
    public static void Charge(this CallMemory memory, long bytes, long headroom = 0)
    {
        if (!memory.TryCharge(bytes, headroom))
        {
            throw Error();
        }
    }
}
