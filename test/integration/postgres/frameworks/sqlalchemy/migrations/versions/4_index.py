from alembic import op

revision = "r4"
down_revision = "r3"


def upgrade():
    op.create_index("ix_post_published", "post", ["published"])


def downgrade():
    op.drop_index("ix_post_published")
