using System.Buffers;
using System.Collections.Concurrent;
using System.Reflection;
using Xunit.v3;

namespace Quorate.Tests.Pooling;

/// <summary>
/// Marks tests that provoke a shortage of memory. They fail if an array is returned to the shared pool twice while they run. The
/// audit allocates on every thread that uses the pool, so it must not run beside a test that counts allocations.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class AuditsArrayPoolAttribute : BeforeAfterTestAttribute
{
    private readonly ConcurrentDictionary<IXunitTest, ArrayPoolAudit> _audits = [];

    public override void Before(MethodInfo methodUnderTest, IXunitTest test) => _audits[test] = new(ArrayPool<byte>.Shared);

    public override void After(MethodInfo methodUnderTest, IXunitTest test)
    {
        _audits.TryRemove(test, out ArrayPoolAudit? audit);
        audit!.Dispose();
        if (audit.Faults is [string first, ..])
        {
            Xunit.Assert.Fail(first);
        }
    }
}
