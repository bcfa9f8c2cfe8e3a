import sqlalchemy as sa
from alembic import op

revision = "r2"
down_revision = "r1"


def upgrade():
    op.add_column("writer", sa.Column("active", sa.Boolean, server_default=sa.true(), nullable=False))


def downgrade():
    op.drop_column("writer", "active")
