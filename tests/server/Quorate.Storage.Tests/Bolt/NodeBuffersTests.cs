using Quorate.Storage.Bolt;

namespace Quorate.Storage.Tests.Bolt;

public sealed class NodeBuffersTests
{
    [Fact]
    public void The_buffer_of_a_very_large_node_is_neither_rounded_up_nor_kept()
    {
        byte[] first = NodeBuffers.Rent(5 << 20);
        NodeBuffers.Return(first);

        Assert.Equal(5 << 20, first.Length);
        Assert.NotSame(first, NodeBuffers.Rent(5 << 20));
    }
}
