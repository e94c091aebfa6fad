// Substitutes for types that .NET 9 introduced, so that the packages that use them can also be built for .NET 8.
#if !NET9_0_OR_GREATER
namespace System.Threading
{
    /// <summary>Stands in for the <c>Lock</c> class of .NET 9, and implements it with a monitor.</summary>
    internal sealed class Lock
    {
        private readonly object _monitor = new();

        public Scope EnterScope()
        {
            Monitor.Enter(_monitor);
            return new Scope(_monitor);
        }

        public readonly ref struct Scope(object monitor)
        {
            public void Dispose() => Monitor.Exit(monitor);
        }
    }
}

namespace System.Runtime.CompilerServices
{
    /// <summary>The compiler recognises this attribute by its full name, so this copy works like the one in .NET 9.</summary>
    [AttributeUsage(AttributeTargets.Method | AttributeTargets.Constructor | AttributeTargets.Property, Inherited = false)]
    internal sealed class OverloadResolutionPriorityAttribute(int priority) : Attribute
    {
        public int Priority => priority;
    }
}
#endif
